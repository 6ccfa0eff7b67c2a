// The settings dialog.

import { hostOrigin } from '../embed/frame.js';
import { say } from '../say.js';
import { confirmSignOut } from './actions.js';
import { registerTelHandler } from './click-to-dial.js';
import { openDialog } from './dialog.js';
import { PhoneSettings } from './phone-panel.js';
import { leave } from './session.js';
import { MODES, MODIFIER, shortcutMode } from './shortcuts.js';
import { redraw, store } from './store.js';
import { Button, LanguageSelect, Select, html } from './ui.js';

export async function openSettings() {
  const isLeaving = await openDialog(say('settings'), (close) => html`
    ${PhoneSettings()}
    ${hostOrigin && LanguageSelect(redraw, store.link)}
    ${!hostOrigin && 'registerProtocolHandler' in navigator && Button(say('take_numbers'), registerTelHandler, { icon: 'external-link' })}
    ${Select('shortcuts', say('key_shortcuts'), shortcutMode(), (mode) => localStorage.setItem('shortcuts', mode),
      MODES.map((mode) => [mode, say(`shortcuts_${mode}`, { modifier: MODIFIER })]))}
    ${hostOrigin && !sessionStorage.getItem('token') && html`<a href="/account" target="_blank">${say('nav_account')}</a>`}
    ${Button(say('log_out'), () => close(true), { id: 'log-out', icon: 'log-out' })}`, { outlivesCall: true });
  if (isLeaving && (await confirmSignOut(say('log_out')))) await leave();
}
