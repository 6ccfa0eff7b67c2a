// The review page's state and requests. The URL holds the open review and the filters.

import { Link, Refused, Silent } from '../link.js';
import { loseToken } from '../login.js';
import { say, useZone } from '../say.js';
import { render } from '../vendor/preact.js';
/** @import { Draft, Group, Message, Review, Summary, Transcript, User } from './types.js' */

const PAGE = 50;

/** The initial per-review state. */
const closed = () => ({
  review: /** @type {Review | null} */ (null),
  draft: /** @type {Draft | null} */ (null),
  transcript: /** @type {Transcript | null} */ (null),
  messages: /** @type {Message[]} */ ([]),
  comment: '',
  /** The time or message that the comment being written refers to. */
  anchor: /** @type {number | null} */ (null),
  reply: '',
});

export const store = {
  link: new Link(''),
  user: /** @type {User} */ ({ name: '', role: '', timezone: '', scorecards: [] }),
  list: /** @type {Summary[]} */ ([]),
  pages: 1,
  hasMore: false,
  scores: /** @type {Record<string, Group[]>} */ ({}),
  error: '',
  isBusy: false,
  ...closed(),
};

/** Called when another review is opened. @type {((review: Review | null) => unknown)[]} */
export const onOpen = [];

/** @type {() => unknown} */
let view = () => null;
/** Incremented on each navigation and change, so that a slow response cannot replace newer data. */
let generation = 0;

export const isReviewer = () => ['admin', 'supervisor'].includes(store.user.role);
export const filters = () => new URLSearchParams(location.search);
const openId = () => location.pathname.split('/')[2] ?? '';
const draftKey = (id = openId()) => `draft ${store.user.name} ${id}`;

/** @param {Partial<typeof store>} changes */
export function redraw(changes = {}) {
  Object.assign(store, changes);
  render(view(), /** @type {HTMLElement} */ (document.getElementById('desk')));
}

/** @param {Link} link @param {() => unknown} app */
export function connect(link, app) {
  [store.link, view] = [link, app];
  useZone(store.user.timezone);
  addEventListener('popstate', refresh);
  return refresh();
}

/** Shows a request's error. @param {() => Promise<unknown>} request @returns {Promise<boolean>} True on success. */
export async function attempt(request) {
  try {
    await request();
    return true;
  } catch (error) {
    if (error instanceof Refused && error.status === 401) loseToken(store.link.node);
    const silence = error instanceof Silent && (error.mayBeDone ? say('maybe_done') : say('no_contact'));
    redraw({ error: silence || /** @type {Error} */ (error).message });
    return false;
  }
}

/** Opens a review, or the scores. @param {string} id */
export function navigate(id, query = filters()) {
  history.pushState(null, '', `/review${id && `/${id}`}${query.size ? `?${query}` : ''}`);
  store.error = '';
  return refresh();
}

/** @param {string} name @param {string} value */
export function setFilter(name, value) {
  const query = filters();
  if (value) query.set(name, value);
  else query.delete(name);
  // A period selects scores, so it would hide every unscored review.
  if (name === 'state' && /^(pending|calibrat)/.test(value)) query.delete('period');
  store.pages = 1;
  return navigate(openId(), query);
}

export async function refresh() {
  const started = ++generation;
  const isCurrent = () => started === generation;
  const loaders = [loadList, openId() ? loadReview : loadScores];
  const results = await Promise.all(loaders.map((load) => attempt(() => load(isCurrent))));
  if (results.every(Boolean) && store.error === say('no_contact')) redraw({ error: '' });
}

/** @param {() => boolean} isCurrent */
async function loadList(isCurrent) {
  const query = filters();
  query.set('limit', String(PAGE));
  /** @type {Summary[]} */
  const list = [];
  for (let page = 0; page < store.pages && list.length === page * PAGE; page += 1) {
    if (page) query.set('after', list[list.length - 1].id);
    list.push(...(await store.link.search(`/v1/reviews?${query}`)));
  }
  if (isCurrent()) redraw({ list, hasMore: list.length === store.pages * PAGE });
}

/** @param {() => boolean} isCurrent */
async function loadScores(isCurrent) {
  show(null);
  const groups = ['total', 'agent', 'queue', 'criterion'];
  const loading = groups.map(async (by) => [by, await store.link.search(`/v1/quality/scores?by=${by}&${filters()}`)]);
  const scores = Object.fromEntries(await Promise.all(loading));
  if (isCurrent()) redraw({ scores });
}

/** @param {unknown} error */
function nullIfMissing(error) {
  if (error instanceof Refused && error.status === 404) return null;
  throw error;
}

/** @param {() => boolean} isCurrent */
async function loadReview(isCurrent) {
  /** @type {Review | null} */
  const review = await store.link.search(`/v1/reviews/${openId()}`).catch(nullIfMissing);
  if (!isCurrent()) return;
  if (!review) {
    store.error = say('qa_gone');
    await loadScores(isCurrent);
    return;
  }
  show(review);
  if (review.playable && store.transcript?.state !== 'done') {
    const transcript = await store.link.search(`/v1/reviews/${review.id}/transcript`).catch(nullIfMissing);
    if (isCurrent()) redraw({ transcript });
  }
  if (review.channel !== 'voice' && !store.messages.length) {
    const messages = await loadMessages(review.contact);
    if (isCurrent()) redraw({ messages });
  }
}

/** @param {string} id */
async function loadMessages(id) {
  const path = `/v1/interactions/${id}`;
  const { messages: count, merges } = await store.link.search(path);
  /** @type {Message[]} */
  const all = [];
  while (all.length < count) {
    const page = await store.link.search(`${path}/messages?after=${all.at(-1)?.seq ?? 0}`);
    if (!page.length) break;
    all.push(...page);
  }
  return merges ? all.sort((a, b) => Date.parse(a.at) - Date.parse(b.at)) : all;
}

/** @param {Review | null} review */
function show(review) {
  if (review?.id !== store.review?.id) {
    Object.assign(store, closed(), { review, draft: JSON.parse(sessionStorage.getItem(draftKey()) ?? 'null') });
    for (const listener of onOpen) listener(review);
  }
  redraw({ review });
}

/** Keeps unsubmitted ratings across reloads. @param {string} id @param {Draft | null} draft */
export function setDraft(id, draft) {
  if (draft) sessionStorage.setItem(draftKey(id), JSON.stringify(draft));
  else sessionStorage.removeItem(draftKey(id));
  if (id === store.review?.id) redraw({ draft });
}

/**
 * Sends one change at a time. Input stays on the page unless it succeeds.
 * @param {string} method @param {string} path Below /v1/reviews. @param {object} body
 * @param {(response: Review) => unknown} onSuccess
 */
export async function send(method, path, body = {}, onSuccess = () => {}) {
  if (store.isBusy) return;
  redraw({ isBusy: true, error: '' });
  await attempt(async () => {
    const response = await store.link.write(method, `/v1/reviews${path}`, body, false);
    if (response.form && response.id === store.review?.id) store.review = response;
    onSuccess(response);
  });
  redraw({ isBusy: false });
  await refresh();
}
