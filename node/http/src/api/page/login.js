// Logging in with an access token. The tab keeps it until it is closed; it never stands in an address
// that is sent.

import { byId, el } from './dom.js';
import { Refused, sleep } from './link.js';
import { say } from './say.js';

/** The token of a link such as /agent#token=…, which is then taken out of the address. */
function fromAddress() {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  if (location.hash) history.replaceState(null, '', location.pathname + location.search);
  return token;
}

/** Fills the form in which a token is typed. */
function makeForm({ title, help }) {
  byId('login').append(
    el('h1', {}, title),
    el('p', { id: 'login-message', role: 'alert' }),
    el('label', { for: 'token' }, say('token')),
    el('input', { id: 'token', type: 'password', autocomplete: 'off', spellcheck: 'false' }),
    el('button', { class: 'main' }, say('log_in')),
    el('p', { class: 'dim' }, help),
  );
}

/** Shows the form with a message, and waits for a token. */
function typed(message) {
  const form = byId('login');
  byId('login-message').textContent = message;
  form.hidden = false;
  byId('token').focus();
  return new Promise((done) => {
    form.onsubmit = (event) => {
      event.preventDefault();
      const token = byId('token').value.trim();
      // Anything else is no token, and could not be sent.
      if (/^[\w.~-]+$/.test(token)) done(token);
    };
  });
}

/**
 * Returns a token with which `check` succeeds. Asks for one if there is none, in a form with the texts of the
 * page, and waits for the exchange.
 */
export async function login(texts, check) {
  makeForm(texts);
  // A link does not take the tab away from somebody who works in it. It counts if the token of the tab is refused.
  const known = [sessionStorage.getItem('token'), fromAddress()].filter(Boolean);
  let token = known.shift();
  let message = '';
  for (;;) {
    token ||= await typed(message);
    try {
      await check(token);
      break;
    } catch (error) {
      if (error instanceof Refused) {
        token = known.shift();
        message = error.message;
      } else {
        byId('login-message').textContent = say('no_contact');
        byId('login').hidden = false;
        await sleep(1000);
      }
    }
  }
  sessionStorage.setItem('token', token);
  byId('login').hidden = true;
  byId('token').value = '';
  return token;
}

/** Asks for another token, because this one is not valid any more. Notes that are not sent yet stay. */
export function loseToken() {
  sessionStorage.removeItem('token');
  location.reload();
}

/** Ends the work of this person in this tab, and leaves nothing of it there. */
export function logOut() {
  sessionStorage.clear();
  location.reload();
}
