// The agent desktop's entry point. It reads /v1/desk after each event and renders it. Call state lives in the
// cluster, so that a reload or a node failure loses nothing.

import { restoreUnsaved } from './desk/autosave.js';
import { syncCases } from './desk/cases.js';
import { acceptFromTabs, clickedNumber, confirmDial, handOver } from './desk/click-to-dial.js';
import { loadFaxLines, refreshSent } from './desk/compose.js';
import { syncConversations } from './desk/conversations.js';
import { closeStaleDialog } from './desk/dialog.js';
import { followInbox, yieldToCall } from './desk/inbox.js';
import { guardTyping, installShortcuts } from './desk/keyboard.js';
import { App } from './desk/layout.js';
import { announce } from './desk/notifications.js';
import { openCrm } from './desk/screen-pop.js';
import { restoreSoftphone, syncSoftphone } from './desk/softphone.js';
import { stageOf } from './desk/stage.js';
import { POLL_MS, connect, dial, inform, mount, redraw, refresh, store } from './desk/store.js';
import { syncTools } from './desk/tools.js';
import { acceptFromHost, reportToHost, trackAnswer } from './embed/bridge.js';
import { hostOrigin } from './embed/frame.js';
import { Link, every } from './link.js';
import { claimTab, login } from './login.js';
import { say, sayAll, useZone } from './say.js';
/** @import { Desk } from './desk/types.js' */

const DISCOVERY_MS = 60_000;
const CLOCK_MS = 500;

async function loadDesk() {
  const previous = store.desk;
  /** @type {Desk} */
  const desk = await store.link.readLive('/v1/desk');
  Object.assign(store, { desk, receivedAt: Date.now() });
  useZone(desk.timezone);
  redraw();
  syncSoftphone(desk);
  syncConversations(desk);
  yieldToCall(desk, previous);
  if (desk.call?.id !== previous?.call?.id) {
    const isRinging = ['ringing', 'preview'].includes(stageOf(desk));
    guardTyping(isRinging);
    closeStaleDialog(isRinging);
  }
  syncCases(desk);
  syncTools(desk, previous);
  announce(desk, previous);
  if (hostOrigin) reportToHost(desk);
  else openCrm(desk);
}

async function start() {
  sayAll();
  mount(App);
  const number = !hostOrigin && clickedNumber();
  if (number && (await handOver(number))) return;
  const texts = { title: say('login_title'), help: say('login_help') };
  let agent = '';
  const token = await login(texts, async (candidate) => ({ agent } = await new Link(candidate).read('/v1/desk')));
  await claimTab(agent);
  // The failover must not hide the error of a command that it interrupted.
  const moved = () => store.notice.isError || inform(say('moved'));
  const link = new Link(token, { changed: refresh, moved, received: trackAnswer });
  connect(link, loadDesk);
  restoreUnsaved();
  installShortcuts();
  if (hostOrigin) acceptFromHost();
  else acceptFromTabs();
  restoreSoftphone();
  await refresh();
  // The nodes and lines already known stay in use if this fails.
  const discover = () => Promise.allSettled([link.learnNodes(), loadFaxLines()]);
  discover();
  link.follow();
  followInbox();
  setInterval(refreshSent, POLL_MS);
  every(POLL_MS, () => {
    refresh();
    // A node that is cut off from the quorum still responds, with stale state.
    if (store.desk?.no_new_calls) link.prefer('/v1/desk', (/** @type {Desk} */ desk) => !desk.no_new_calls);
  });
  setInterval(discover, DISCOVERY_MS);
  setInterval(redraw, CLOCK_MS);
  if (number && (await confirmDial(number))) dial(number);
}

start();
