// The portal of a user who is not an agent: softphone, voicemail, call history and forwarding, built from the agent
// desktop's modules. It polls, because a node's event streams are limited and agents need them.

import { Dialog, closeStaleDialog } from './desk/dialog.js';
import { HistoryTab, loadHistory } from './desk/history.js';
import { leave } from './desk/session.js';
import { restoreSoftphone, softphone } from './desk/softphone.js';
import { POLL_MS, connect, inform, isOffline, mount, redraw, refresh, store } from './desk/store.js';
import { Icon, IconButton, LanguageSelect, Navigation, Notice, Panel, html, joined } from './desk/ui.js';
import { VoicemailTab, stopPlayback, voicemail } from './desk/voicemail.js';
import { Link, every } from './link.js';
import { login } from './login.js';
import { CallBars, DialButton, Phone, answerOwnCall } from './portal/calls.js';
import { DndButton, FollowMe, Forwarding } from './portal/forwarding.js';
import { say, sayAll, useZone } from './say.js';
/** @import { Portal } from './desk/types.js' */

/** Calls that never ring a phone, as under DND, appear in the history after this time. */
const SLOW_POLL_MS = 60_000;

/** @type {Portal | null} */
let portal = null;

const App = () => portal && html`
  <header>
    <div class="top-bar">
      ${Navigation('user')}
      <h1 id="who">${joined(portal.name, portal.extension)}</h1>
      ${DndButton(portal)}
      ${Notice(store.notice, () => inform(''))}
      ${LanguageSelect(redraw, store.link)}
      ${IconButton('log-out', say('log_out'), leave)}
    </div>
    ${CallBars(portal)}
    ${isOffline() && html`
      <p class="banner error" role="alert">${Icon('triangle-alert')}${say('offline')}</p>`}
  </header>
  <main class="portal">
    <div class="stack">${Phone(portal)}${Panel('voicemail', say('tab_voicemail'), VoicemailTab(DialButton))}</div>
    <div class="stack">${Forwarding(portal)}${FollowMe(portal)}</div>
    <div class="stack">${Panel('history', say('key_history'), HistoryTab(DialButton))}</div>
  </main>
  ${Dialog()}`;

async function load() {
  const previous = portal;
  /** @type {Portal} */
  const next = await store.link.read('/v1/portal');
  portal = next;
  store.receivedAt = Date.now();
  useZone(next.timezone);
  redraw();
  answerOwnCall(next);
  const hasCallEnded = previous?.calls.some(({ id }) => !next.calls.some((call) => call.id === id));
  const hasVoicemailChanged = JSON.stringify(next.mailboxes) !== JSON.stringify(previous?.mailboxes);
  if (hasVoicemailChanged || voicemail.error) voicemail.load();
  if (hasVoicemailChanged) loadHistory();
  if (hasCallEnded) {
    closeStaleDialog(false);
    // The CDR is written once the other party's leg has ended too.
    setTimeout(() => loadHistory(), POLL_MS);
  }
}

function onRingChange() {
  const { call } = softphone;
  const isRinging = call && !call.isAnswered;
  document.title = isRinging ? joined(say('incoming_call'), call.name) : 'Strowger';
  if (call) stopPlayback();
  if (isRinging) closeStaleDialog(true);
  refresh();
}

async function start() {
  sayAll();
  mount(App);
  const texts = { title: say('portal_title'), help: say('portal_login_help') };
  const token = await login(texts, (candidate) => new Link(candidate).read('/v1/portal'));
  const link = new Link(token, { moved: () => store.notice.isError || inform(say('moved')) });
  connect(link, load);
  softphone.onRingChange = onRingChange;
  restoreSoftphone();
  await refresh();
  // The nodes already known stay in use if this fails.
  const discover = () => link.learnNodes().catch(() => {});
  discover();
  every(POLL_MS, () => refresh().then(redraw));
  setInterval(() => document.hasFocus() && !document.querySelector('#history:hover') && loadHistory(), SLOW_POLL_MS);
  window.addEventListener('focus', () => loadHistory());
  setInterval(discover, SLOW_POLL_MS);
}

start();
