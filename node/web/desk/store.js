// The desktop's shared state, its requests and its render loop. Modules change their state and call `redraw`.

import { Link, Refused, Silent } from '../link.js';
import { loseToken } from '../login.js';
import { say } from '../say.js';
import { render } from '../vendor/preact.js';
/** @import { Command, Desk } from './types.js' */

/** Queues change without an event for the agent, and an unresponsive node has to be detected. */
export const POLL_MS = 2000;
const OFFLINE_MS = POLL_MS + 1500;
const NOTICE_MS = 8000;

export const store = {
  link: new Link(''),
  /** @type {Desk | null} */
  desk: null,
  /** When the page's state arrived, by this computer's clock. */
  receivedAt: 0,
  notice: { text: '', isError: false },
  /** One of the agent's queues has a digital channel. */
  takesConversations: false,
  /** The nodes respond, but refuse to show state that may be stale. */
  lacksQuorum: false,
};

/** @type {() => unknown} */
let root = () => null;
/** Reads the page's state. */
let load = async () => {};
let isRenderDue = false;
let lastRefresh = Promise.resolve();
let isRefreshQueued = false;
/** The last command, until the screen shows its effect. @type {{text: string, result: Promise<boolean>} | null} */
let pending = null;
let noticeTimer = 0;

/** @param {typeof root} component */
export function mount(component) {
  root = component;
}

/** @param {Link} link @param {typeof load} loader */
export function connect(link, loader) {
  store.link = link;
  load = loader;
}

/** Renders in a microtask, because browsers throttle the timers and frames of a hidden tab. */
export function redraw() {
  if (isRenderDue) return;
  isRenderDue = true;
  queueMicrotask(() => {
    isRenderDue = false;
    render(root(), document.getElementById('desk') ?? document.body);
  });
}

/** Focuses an element after the next render. @param {string} id */
export function focus(id) {
  redraw();
  queueMicrotask(() => document.getElementById(id)?.focus());
}

/** Whether the focus is in a form field. */
export const isEditing = () => Boolean(document.activeElement?.matches('input, textarea, select'));

/** @param {string} id */
export const hasFocus = (id) => document.activeElement?.id === id;

/** The cluster's time in milliseconds. @param {Desk} desk */
export const now = (desk) => Date.parse(desk.at) + Date.now() - store.receivedAt;

export const isOffline = () => Date.now() - store.receivedAt >= OFFLINE_MS + store.link.latency;

/** Reloads the state. Events that arrive meanwhile are coalesced into one more read. */
export function refresh() {
  if (isRefreshQueued) return lastRefresh;
  isRefreshQueued = true;
  lastRefresh = lastRefresh.then(async () => {
    isRefreshQueued = false;
    try {
      await load();
      store.lacksQuorum = false;
    } catch (error) {
      store.lacksQuorum = error instanceof Refused && error.code === 'SW0605';
      if (error instanceof Refused && error.status === 401) await loseToken(store.link.node);
      else if (!(error instanceof Silent) && !store.lacksQuorum) warn(describe(error));
    }
  });
  return lastRefresh;
}

/** Shows a notice for a few seconds. @param {string} text */
export function inform(text) {
  clearTimeout(noticeTimer);
  store.notice = { text, isError: false };
  if (text) noticeTimer = setTimeout(inform, NOTICE_MS, '');
  redraw();
}

/** Shows an error until it is dismissed or the next command is sent. @param {string} text */
export function warn(text) {
  clearTimeout(noticeTimer);
  store.notice = { text, isError: Boolean(text) };
  redraw();
}

/** @param {unknown} error @returns {string} */
export function describe(error) {
  if (error instanceof Silent) return say(error.mayBeDone ? 'maybe_done' : 'not_done');
  const why = error instanceof Error ? error.message : String(error);
  const dialErrors = [
    ['no extension or route matches', say('dial_unknown')],
    ['the number is barred', say('dial_barred')],
    ['no phone is registered at extension', say('dial_no_phone')],
    ['limit of concurrent calls', say('dial_limit')],
    ['emergency number or', say('dial_at_phone')],
  ];
  return dialErrors.find(([phrase]) => why.includes(phrase))?.[1] ?? say('failed', { why });
}

/** Runs a request and reports its failure. True on success. @param {() => Promise<unknown>} request */
export async function attempt(request) {
  inform('');
  try {
    await request();
    return true;
  } catch (error) {
    warn(describe(error));
    return false;
  } finally {
    redraw();
    refresh();
  }
}

/** Ignores a repetition until the screen shows the effect, which is late on a slow link. @param {Command} command */
export function send(command) {
  const text = JSON.stringify(command);
  if (pending?.text === text) return pending.result;
  const request = { text, result: attempt(() => store.link.command(command)) };
  pending = request;
  request.result.then((isDone) => (isDone ? lastRefresh : undefined)).then(() => {
    if (pending === request) pending = null;
  });
  return request.result;
}

/** Another person may be using a signed-out agent's phone, so it rings normally. */
export const mayAutoAnswer = () => !store.desk?.can.includes('agent_sign_in');

/** @param {string} to */
export function dial(to) {
  const extension = store.desk?.extension;
  return extension ? send({ type: 'call_dial', extension, to, auto_answer: mayAutoAnswer() }) : warn(say('no_extension'));
}
