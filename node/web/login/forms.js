// Translation, requests and form handling for the login, invitation and account pages.

import { current } from '../language.js';
import { fillLanguages } from '../navigation.js';

const REQUEST_TIMEOUT_MS = 30_000;
const texts = current.login;

/** An error whose code selects a translated message. */
export class Problem extends Error {
  /** @param {string} code @param {string} [fallback] */
  constructor(code, fallback) {
    super(Object.hasOwn(texts, code) ? translate(code) : (fallback ?? translate('SW0756')));
    this.code = code;
  }
}

/** @param {string} key @param {string} [value] replaces `{}` */
export function translate(key, value = '') {
  return texts[key].replace('{}', () => value);
}

/** @param {string} id */
export const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
export const field = (id) => /** @type {HTMLInputElement} */ (element(id));

/** Translates the page, and fills the language selector. */
export function translatePage() {
  document.documentElement.lang = current.code;
  for (const node of document.querySelectorAll('[data-text]')) {
    node.textContent = translate(node.getAttribute('data-text') ?? '');
  }
  document.title += ' – Strowger';
  fillLanguages(/** @type {HTMLSelectElement} */ (element('language')));
}

/** @param {string} method @param {string} path @param {object} [body] */
export async function request(method, path, body) {
  let response, answer;
  try {
    response = await fetch(path, {
      method,
      headers: { 'Content-Type': 'application/json', 'X-Requested-With': 'strowger' },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    answer = await response.json();
  } catch {
    throw new Problem('unavailable');
  }
  if (response.status >= 503) throw new Problem('unavailable');
  if (!response.ok) throw new Problem(answer.error?.code, answer.error?.what);
  return answer;
}

/**
 * Shows an error or a confirmation in the message area nearest to `node`.
 * @param {Element} node @param {unknown} result
 */
export function announce(node, result) {
  const area = node.closest('.card')?.querySelector('.message') ?? element('message');
  area.classList.toggle('good', !(result instanceof Error));
  area.textContent = result instanceof Error ? result.message : String(result ?? '');
  if (result) area.scrollIntoView({ block: 'nearest' });
}

/**
 * Runs `action` when a form is submitted, one at a time, and announces its result.
 * @param {string} id @param {(form: HTMLFormElement) => Promise<string | void>} action
 */
export function onSubmit(id, action) {
  const form = /** @type {HTMLFormElement} */ (element(id));
  form.onsubmit = async (event) => {
    event.preventDefault();
    if (form.ariaBusy === 'true') return;
    form.ariaBusy = 'true';
    announce(form, '');
    const result = await action(form).catch((error) => error);
    form.ariaBusy = 'false';
    announce(form, result);
  };
}

/** The new password, if it was typed identically twice. */
export function newPassword() {
  if (field('new-password').value !== field('repeat-password').value) throw new Problem('mismatch');
  return field('new-password').value;
}

/** Opens a page as a new identity, without what the tab stored for the previous one. @param {string} url */
export function enter(url) {
  sessionStorage.removeItem('token');
  location.replace(url);
}

/**
 * Offers single sign-on if it is configured, and shows the error of the last attempt.
 * @param {{next?: string, invitation?: string}} login
 * @returns {Promise<string>} the invited user's name
 */
export async function loadOptions(login) {
  const failure = new URLSearchParams(location.search).get('error');
  if (failure) announce(element('sso'), new Problem(failure));
  onSubmit('sso', async () => enter((await request('POST', '/login/sso', login)).url));
  const options = await request('POST', '/login/options', login);
  element('sso').hidden = !options.sso;
  return options.user;
}
