// Click-to-dial from other pages, such as a CRM. Any website can open the desktop with a number, so the agent
// confirms each call unless that site is allowed.

import { say } from '../say.js';
import { choose } from './dialog.js';
import { dial, mount, redraw } from './store.js';
import { Empty } from './ui.js';

const REPLY_MS = 500;
const CHANNEL = 'strowger';
const tabId = crypto.getRandomValues(new Uint32Array(2)).join('_');

/** Takes the number out of /agent?dial=tel:+861062345678. */
export function clickedNumber() {
  // An unescaped plus is decoded as a space.
  const text = new URLSearchParams(location.search).get('dial')?.replace(/^ /, '+') ?? '';
  history.replaceState(null, '', location.pathname + location.hash);
  return parseNumber(text);
}

/** Reads a formatted number or a tel: URI. Feature codes are rejected: they change settings. @param {string} text */
export function parseNumber(text) {
  const number = text.replace(/^(web\+)?tel:/i, '').replace(/;.*$/, '').replace(/%20|[\s()./-]/g, '');
  return /^\+?\d{2,20}$/.test(number) ? number : null;
}

/** @param {string} number */
export async function confirmDial(number) {
  const site = document.referrer ? new URL(document.referrer) : null;
  const allowed = JSON.parse(localStorage.getItem('sites') ?? '[]');
  if (site && allowed.includes(site.origin)) return true;
  /** @type {[string, string][]} */
  const choices = [[say('call'), 'once']];
  if (site) choices.push([say('call_always', { site: site.host }), 'always']);
  const chosen = await choose(say('clicked', { number }), choices, { outlivesCall: true });
  if (chosen === 'always') localStorage.setItem('sites', JSON.stringify([...allowed, site?.origin]));
  return chosen !== null;
}

export const registerTelHandler = () => navigator.registerProtocolHandler('tel', `${location.origin}/agent?dial=%s`);

/** Passes a number to a desktop that is open in another tab. False if there is none. @param {string} number */
export async function handOver(number) {
  if (sessionStorage.getItem('token')) return false;
  const tabs = new BroadcastChannel(CHANNEL);
  const to = await new Promise((resolve) => {
    setTimeout(resolve, REPLY_MS);
    tabs.onmessage = ({ data }) => data.here && resolve(data.here);
    tabs.postMessage({ seeks: true });
  });
  if (!to) return false;
  if (await confirmDial(number)) tabs.postMessage({ to, number });
  mount(() => Empty('phone', say('close_tab')));
  redraw();
  window.close();
  return true;
}

export function acceptFromTabs() {
  const tabs = new BroadcastChannel(CHANNEL);
  tabs.onmessage = ({ data }) => {
    if (data.seeks) tabs.postMessage({ here: tabId });
    if (data.to === tabId) dial(data.number);
  };
}
