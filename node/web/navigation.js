// The links and the language selector that every page shares. `report_page.rs` renders the same links without scripts.

import { el } from './dom.js';
import { current, selectLanguage } from './language.js';
import { say } from './say.js';

const STAFF = ['admin', 'supervisor', 'auditor'];

/** Each page's name, path and roles. @type {[string, string, string[]][]} */
const PAGES = [
  ['desktop', '/agent', ['agent']],
  ['portal', '/portal', ['user']],
  ['reports', '/reports', [...STAFF, 'reader']],
  ['calls', '/reports/calls', [...STAFF, 'reader']],
  ['reviews', '/review', [...STAFF, 'agent']],
  ['wallboard', '/wall', [...STAFF, 'reader']],
  ['account', '/account', [...STAFF, 'reader', 'agent', 'user']],
];

/** @param {string} role */
export function navigationLinks(role) {
  const isHere = (/** @type {string} */ path) => `${location.pathname}/`.startsWith(`${path}/`);
  // Leaving would end a softphone call. The new tab inherits this tab's token from its opener.
  const hasPhone = ['/agent', '/portal'].some(isHere);
  // A #token= link starts no login session, which the account page needs.
  const pages = PAGES.filter(([name, , roles]) => roles.includes(role) && !(name === 'account' && sessionStorage.getItem('token')));
  return pages.map(([name, href]) => ({
    label: say(`nav_${name}`),
    attributes: isHere(href) ? { href, 'aria-current': 'page' } : { href, ...(hasPhone && { target: '_blank', rel: 'opener' }) },
  }));
}

/** Fills the navigation of a page that does not use Preact. @param {HTMLElement} nav @param {string} role */
export function fillNavigation(nav, role) {
  nav.ariaLabel = say('navigation');
  nav.replaceChildren(...navigationLinks(role).map(({ label, attributes }) => el('a', attributes, label)));
}

/** Fills the language selector of such a page, which reloads after a change. @param {HTMLSelectElement} select */
export function fillLanguages(select) {
  select.ariaLabel = say('language');
  select.replaceChildren(...Object.entries(current.names).map(([code, name]) => el('option', { value: code, lang: code }, name)));
  select.value = current.code;
  select.onchange = () => selectLanguage(select.value).then(() => location.reload());
}
