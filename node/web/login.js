// Obtains the page's bearer token, from a #token= link or else from the login session. Pages use a bearer token
// because the session cookie is not sent to the other nodes after a failover.

import { byId, el } from './dom.js';
import { emit, hostOrigin, openLoginPopup } from './embed/frame.js';
import { Refused, sleep } from './link.js';
import { say } from './say.js';

const RETRY_MS = 1000;
const PROBE_MS = 3000;
const LOGIN_PAGE = `/login?next=${encodeURIComponent(location.pathname)}`;

let isLoggingOut = false;

/**
 * Returns a token for which `check` succeeds, or leaves for the login page. An embedded desktop uses a popup instead.
 * @param {{title: string, help: string}} texts Shown to a user whose role cannot use this page.
 * @param {(token: string) => Promise<unknown>} check
 * @returns {Promise<string>}
 */
export async function login({ title, help }, check) {
  // The tab's token comes first, so that a link cannot displace the user who works in it.
  const tokens = [sessionStorage.getItem('token'), linkToken()].filter((token) => token !== null);
  let hasWrongRole = false;
  for (;;) {
    if (hostOrigin && !tokens.length) tokens.push(await popupToken(title, hasWrongRole ? help : ''));
    try {
      const token = tokens[0] ?? (await sessionToken());
      await check(token);
      if (tokens.length) sessionStorage.setItem('token', token);
      byId('login')?.toggleAttribute('hidden', true);
      return token;
    } catch (error) {
      if (error instanceof Refused && !error.isTransient) {
        hasWrongRole ||= error.status !== 401;
        if (tokens.shift() === undefined) break;
      } else {
        explain(title, say('no_contact'));
        await sleep(RETRY_MS);
      }
    }
  }
  sessionStorage.removeItem('token');
  if (hasWrongRole) explain(title, help, el('a', { href: LOGIN_PAGE }, say('log_in')));
  else location.replace(LOGIN_PAGE);
  return new Promise(() => {});
}

/**
 * Returns to the login after the token has expired or been revoked. Unsaved notes stay in the tab.
 * @param {string} fallback A node that is up, in case the page's origin is not.
 */
export async function loseToken(fallback) {
  if (isLoggingOut) return;
  sessionStorage.removeItem('token');
  await fetch('/health/live', { signal: AbortSignal.timeout(PROBE_MS) }).then(
    () => location.reload(),
    // A host page trusts only one origin. The next poll tries again.
    () => hostOrigin || location.replace(fallback + LOGIN_PAGE),
  );
}

/**
 * Signs the agent out, ends the session and clears the tab.
 * @param {import('./link.js').Link} link
 */
export async function logOut(link) {
  isLoggingOut = true;
  const node = await link.logOut().catch((error) => {
    isLoggingOut = false;
    throw error;
  });
  sessionStorage.clear();
  if (hostOrigin) location.reload();
  else location.replace(node + LOGIN_PAGE);
}

/**
 * Clears what another user's expired session has left in the tab. It then reloads, since modules have read it already.
 * @param {string} user
 */
export async function claimTab(user) {
  const [previous, token] = [sessionStorage.getItem('user') ?? user, sessionStorage.getItem('token')];
  sessionStorage.setItem('user', user);
  if (previous === user) return;
  sessionStorage.clear();
  if (token) sessionStorage.setItem('token', token);
  location.reload();
  await new Promise(() => {});
}

/** Takes the token out of the URL. */
function linkToken() {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  if (location.hash) history.replaceState(null, '', location.pathname + location.search);
  return token && /^[\w.~-]+$/.test(token) ? token : null;
}

/** @param {string} title @param {string} refusal Why the last user was refused, if so. @returns {Promise<string>} */
function popupToken(title, refusal) {
  emit('state', { agent: null, state: 'logged_out' });
  return new Promise((resolve) => {
    const button = el('button', { class: 'main', click }, say('log_in'));
    function click() {
      if (!openLoginPopup(refusal !== '', resolve)) explain(title, say('login_blocked'), button);
      refusal = '';
    }
    explain(title, refusal || say('login_popup'), button);
  });
}

/** @returns {Promise<string>} */
export async function sessionToken() {
  const response = await fetch('/v1/session/token', { method: 'POST', headers: { 'X-Requested-With': 'strowger' } });
  const body = await response.json();
  if (!response.ok) throw new Refused(response.status, body.error);
  return body.token;
}

/** @param {string} title @param {string} text @param {Node[]} links */
export function explain(title, text, ...links) {
  byId('login')?.replaceChildren(el('h1', {}, title), el('p', { role: 'alert' }, text), ...links);
  byId('login')?.removeAttribute('hidden');
}
