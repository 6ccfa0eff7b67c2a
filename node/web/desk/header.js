// The fixed bar: agent state, notices and call controls. It never scrolls out of view.

import { clock, language, say } from '../say.js';
import { Buttons, showShortcuts } from './actions.js';
import { inbox } from './inbox.js';
import { dismissMessages, unreadMessages } from './notifications.js';
import { switchLanguage } from './session.js';
import { openSettings } from './settings.js';
import { isConnected, isMuted, isReconnecting, untrackedCall } from './softphone.js';
import { headline, partyName, stageName, stageOf } from './stage.js';
import { inform, isOffline, now, send, store } from './store.js';
import { Button, Icon, IconButton, Lines, Notice, html, joined } from './ui.js';
/** @import { Desk, Stage } from './types.js' */

/** @param {Desk} desk */
export function Header(desk) {
  const stage = stageOf(desk);
  return html`
    <header>
      <div class="top-bar">
        <span class="brand">${Icon('headset')}Strowger</span>
        <span class="state">
          <i class="dot" data-state=${stage} />
          <strong id="state" role="status">${stateText(desk, stage)}</strong>
          <span id="timer">${timerText(desk, stage)}</span>
        </span>
        ${Buttons(desk, 'state')}
        ${Notice(store.notice, () => inform(''))}
        ${Buttons(desk, 'help')}
        ${Button(language === 'zh' ? 'English' : '中文', switchLanguage, { id: 'language', tone: 'quiet' })}
        ${IconButton('keyboard', say('key_shortcuts'), () => showShortcuts(desk))}
        ${Button(joined(desk.name, desk.extension), openSettings, { id: 'who', icon: 'settings', tone: 'quiet' })}
      </div>
      <div class="call-bar" data-state=${stage}>
        ${Party(desk, stage)}
        <div id="keys" class="row" role="group" aria-label=${say('call_controls')}>${Buttons(desk, 'call')}</div>
      </div>
      ${Outage(desk)}
      ${Away(desk)}
      ${Messages(desk)}
    </header>`;
}

/** `pending` is `sign-out` or `pause: REASON`. @param {Desk} desk @param {Stage} stage */
function stateText(desk, stage) {
  const { reason, pending } = desk;
  const what = pending === 'sign-out' ? say('key_sign_out') : pending?.replace(/^pause(: $)?/, say('key_pause'));
  return joined(stageName(desk), stage === 'paused' && reason, what && say('then', { what }));
}

/** @param {Desk} desk @param {Stage} stage */
function timerText(desk, stage) {
  const local = untrackedCall(desk);
  if (local) return clock(Date.now() - local.since);
  if (stage === 'wrap_up' && desk.wrap_up) return say('left', { time: clock(Date.parse(desk.wrap_up.ends_at) - now(desk)) });
  return stage !== 'signed_out' && clock(now(desk) - Date.parse(desk.call?.since_at ?? desk.since_at));
}

/** @param {Desk} desk @param {Stage} stage */
function Party(desk, stage) {
  const { call } = desk;
  if (!call && !untrackedCall(desk)) return html`<div class="party dim">${Icon('phone')}${say('no_call')}</div>`;
  const consult = call?.consult;
  const line = call?.client?.title || call?.client?.name || desk.tasks.task?.title || call?.queue;
  const details = joined(
    isReconnecting() && say('phone_reconnecting'),
    isMuted() && say('muted'),
    call?.recording === 'on' && say('recording'),
    consult ? say('on_hold', { name: partyName(desk) }) : line,
  );
  const icon = call?.direction === 'out' ? 'phone-outgoing' : 'phone-incoming';
  return html`
    <div class="party">
      ${Icon(stage === 'wrap_up' ? 'clipboard-list' : icon)}
      ${Lines(consult ? joined(say('key_consult'), consult.with) : headline(desk), details)}
    </div>`;
}

/** @param {Desk} desk */
function Outage(desk) {
  const silence = Date.now() - store.receivedAt;
  return (isOffline() || desk.no_new_calls) && html`
    <p id="trouble" class="banner error">
      ${Icon('triangle-alert')}<span role="alert">${say(isOffline() ? 'offline' : 'no_new_calls')}</span>
      ${isOffline() && clock(silence)}
    </p>`;
}

/** @param {Desk} desk */
const Away = ({ agent, state }) => inbox.away && state !== 'signed_out' && html`
  <p id="away" class="banner note" role="alert">
    ${Icon('triangle-alert')}${say('away')}${Button(say('key_ready'), () => send({ type: 'agent_ready', agent }))}
  </p>`;

/** @param {Desk} desk */
function Messages(desk) {
  const messages = unreadMessages(desk);
  return messages.length > 0 && html`
    <div id="messages" class="banner note" role="alert">
      ${Icon('messages-square')}
      <div tabindex="0">${messages.reverse().map(({ from, text }) => html`<p><strong>${from}</strong> ${text}</p>`)}</div>
      ${Button(say('key_dismiss'), () => dismissMessages(desk), { key: isConnected() ? undefined : 'm' })}
    </div>`;
}
