// The fixed bar: agent state, notices and call controls. It never scrolls out of view.

import { hostOrigin } from '../embed/frame.js';
import { clock, say } from '../say.js';
import { Buttons, showShortcuts } from './actions.js';
import { findThread, focusThread, inbox, selectThread } from './inbox.js';
import { dismissMessages, unreadMessages } from './notifications.js';
import { openSettings } from './settings.js';
import { isConnected, isMuted, isReconnecting, untrackedCall } from './softphone.js';
import { headline, isTextOnly, partyName, stageName, stageOf } from './stage.js';
import { attempt, inform, isOffline, now, redraw, send, store } from './store.js';
import { Button, Icon, IconButton, LanguageSelect, Lines, Navigation, Notice, html, joined } from './ui.js';
import { viewConversation } from './viewer.js';
/** @import { Desk, Stage } from './types.js' */

/** What the server stores for a pause without a reason code. */
const NO_REASON = 'operator';
/** More banners would push the workspace away. */
const NOTICES_SHOWN = 2;

/** @param {Desk} desk */
export function Header(desk) {
  const stage = stageOf(desk);
  return html`
    <header>
      <div class="top-bar">
        ${!hostOrigin && Navigation('agent')}
        <span class="state">
          <i class="dot" data-state=${isTextOnly(desk) ? 'ready' : stage} />
          <strong id="state" role="status">${stateText(desk, stage)}</strong>
          <span id="timer">${timerText(desk, stage)}</span>
        </span>
        ${Buttons(desk, 'state')}
        ${Notice(store.notice, () => inform(''))}
        ${Buttons(desk, 'help')}
        ${!hostOrigin && LanguageSelect(redraw, store.link)}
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
      ${inbox.notices.slice(-NOTICES_SHOWN).map(InboxNotice)}
    </header>`;
}

/** `pending` is `sign-out` or `pause: REASON`. @param {Desk} desk @param {Stage} stage */
function stateText(desk, stage) {
  const { reason, pending } = desk;
  const what = pending === 'sign-out' ? say('key_sign_out') : pending?.replace(/^pause(: $)?/, say('key_pause'));
  return joined(stageName(desk), stage === 'paused' && reason !== NO_REASON && reason, what && say('then', { what }));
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
      ${Icon('triangle-alert')}<span role="alert">${say(isOffline() && !store.lacksQuorum ? 'offline' : 'no_new_calls')}</span>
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

/** @param {(typeof inbox.notices)[number]} notice */
function InboxNotice(notice) {
  const { interaction: id, cause, by } = notice;
  const dismiss = () => attempt(() => store.link.write('DELETE', `/v1/interactions/${id}/notices`, undefined, true));
  const open = () => {
    dismiss();
    return findThread(id) ? selectThread(id) : viewConversation(id);
  };
  return html`
    <div key=${id + cause} class="banner note" role="status">
      ${Icon(cause === 'merge' ? 'merge' : 'at-sign')}<div>${say(`notice_${cause}`, { name: by })}</div>
      ${Button(say('notice_open'), open)}${Button(say('key_dismiss'), () => [dismiss(), focusThread()])}
    </div>`;
}
