// The embedded desktop's messaging with other windows: its host page and its login popup.

/** @import { Events } from './embed.js' */

const POPUP = '/agent/embed/login';
export const POPUP_FORM = `/login/popup?next=${POPUP}`;

/** The host page's origin, which the server has checked against the site. Null unless embedded. */
export const hostOrigin = location.pathname === '/agent/embed' ? new URLSearchParams(location.search).get('origin') : null;

/** @template {keyof Events} Name @param {Name} event @param {Events[Name]} detail */
export function emit(event, detail) {
  if (hostOrigin) window.parent.postMessage({ event, detail }, hostOrigin);
}

/**
 * Logs in through a popup, where the session cookie is first-party and identity providers that forbid framing work.
 * False if the browser blocked it.
 * @param {boolean} switchesUser @param {(token: string) => void} onToken
 */
export function openLoginPopup(switchesUser, onToken) {
  const popup = window.open(switchesUser ? POPUP_FORM : POPUP, 'strowger-login', 'width=480,height=680');
  window.onmessage = ({ origin, source, data }) => {
    if (origin !== location.origin || source !== popup) return;
    popup?.close();
    onToken(data.token);
  };
  return popup !== null;
}
