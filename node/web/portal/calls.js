// The portal's dialling and call controls. They work for the softphone and for desk phones.

import { openForm } from '../desk/dialog.js';
import { PhonePanel, PhoneSettings, openKeypad } from '../desk/phone-panel.js';
import { answer, hangUp, isConnected, isMuted, softphone, toggleMute } from '../desk/softphone.js';
import { isDiallable } from '../desk/stage.js';
import { attempt, redraw, refresh, send, store } from '../desk/store.js';
import { Button, Field, Icon, IconButton, Lines, Panel, SearchBox, html, joined, submitting } from '../desk/ui.js';
import { say } from '../say.js';
/** @import { Portal, PortalCall } from '../desk/types.js' */

let extension = '';
let typed = '';
/** The call that this page has placed and not yet answered. */
let placed = '';

/** Auto-answer would also open the microphone of an unattended desk phone, so only this page answers. @param {string} to */
const dial = (to) => attempt(async () => {
  placed = (await store.link.command({ type: 'call_dial', extension, to })).call;
});

/** @param {Portal} portal */
export function answerOwnCall(portal) {
  extension = portal.extension;
  const ringing = portal.calls.filter(({ state }) => state === 'ringing');
  if (ringing.length === 1 && ringing[0].id === placed && answer()) placed = '';
}

/** @param {string | null} number */
export const DialButton = (number) => isDiallable(number) &&
  IconButton('phone', `${say('key_dial')}: ${number}`, () => dial(number));

async function dialTyped() {
  if (await dial(typed.trim())) typed = '';
  redraw();
}

/** @param {Portal} portal */
export const Phone = ({ reachable }) => Panel('phone', say('portal_phone'), html`
  <form class="inline" onSubmit=${submitting(dialTyped)}>
    ${SearchBox('number', say('portal_number'), typed, (text) => (typed = text), { inputmode: 'tel', required: true })}
    <button class="go">${Icon('phone')}${say('call')}</button>
  </form>
  ${!reachable && !softphone.activation && html`<p class="dim">${say('hint_no_phone')}</p>`}
  ${PhonePanel()}
  ${softphone.activation && html`
    <details><summary>${say('settings')}</summary><div class="stack">${PhoneSettings()}</div></details>`}`);

/** @param {string} call @param {boolean} consult */
async function transfer(call, consult) {
  let to = '';
  const label = say(consult ? 'key_consult' : 'key_transfer');
  const field = () => Field('target', say('portal_number'), to, (text) => (to = text), { required: true, autofocus: true });
  await openForm(label, label, field, () => store.link.command({ type: 'call_transfer', call, to: to.trim(), consult }), {});
  refresh();
}

/** @param {string} name @param {string} icon @param {() => unknown} run @param {string} [tone] */
const Control = (name, icon, run, tone) => Button(say(`key_${name}`), run, { id: `do-${name}`, icon, tone });

/** @param {boolean} isRinging */
const SoftphoneControls = (isRinging) => (isRinging
  ? softphone.call?.isAnswered === false && Control('answer', 'phone', answer, 'go')
  : isConnected() && [
    isMuted() ? Control('unmute', 'mic-off', toggleMute, 'active') : Control('mute', 'mic', toggleMute),
    Control('keypad', 'grip', openKeypad),
  ]);

/** @param {PortalCall} row @param {boolean} isOnly */
function Controls({ id: call, leg, state }, isOnly) {
  /** @param {string} action */
  const control = (action) => () => send({ type: 'call_leg', call, leg, action });
  const isRinging = state === 'ringing';
  // Unlike a command, the softphone's BYE needs no quorum.
  const end = isOnly && !isRinging && isConnected() ? hangUp : control('hangup');
  return [
    SoftphoneControls(isRinging),
    state === 'talking' && Control('hold', 'pause', control('hold')),
    state === 'held' && Control('resume', 'play', control('resume'), 'active'),
    ['talking', 'held'].includes(state) && [
      Control('transfer', 'phone-forwarded', () => transfer(call, false)),
      Control('consult', 'user-plus', () => transfer(call, true)),
    ],
    state === 'consulting' && [
      Control('complete', 'check', () => send({ type: 'call_complete', call }), 'main'),
      Control('reconnect', 'undo-2', () => send({ type: 'call_reconnect', call })),
    ],
    Control(isRinging ? 'decline' : 'hang_up', 'phone-off', end, 'stop'),
  ];
}

/** @param {string} state @param {string} party @param {unknown} controls */
const Bar = (state, party, controls) => html`
  <div class="call-bar" data-state=${state} role="group" aria-label=${say('call_controls')}>
    <div class="party" role="status">${Icon('phone')}${Lines(party || say('no_number'), say(`stage_${state}`))}</div>
    ${controls}
  </div>`;

/** The softphone knows of a call before the next poll does. @param {Portal} portal */
export function CallBars({ calls }) {
  const { call } = softphone;
  if (calls.length || !call) return calls.map((row) => Bar(row.state, joined(row.name, row.number), Controls(row, calls.length === 1)));
  const end = Control(call.isAnswered ? 'hang_up' : 'decline', 'phone-off', hangUp, 'stop');
  return [Bar(call.isAnswered ? 'talking' : 'ringing', call.name, [SoftphoneControls(!call.isAnswered), end])];
}
