// The settings dialog.

import { hostOrigin } from '../embed/frame.js';
import { language, say } from '../say.js';
import { confirmSignOut } from './actions.js';
import { registerTelHandler } from './click-to-dial.js';
import { confirmDraftLoss } from './compose.js';
import { openDialog } from './dialog.js';
import { PhoneSettings } from './phone-panel.js';
import { leave, switchLanguage } from './session.js';
import { MODES, MODIFIER, shortcutMode } from './shortcuts.js';
import { Button, Select, html } from './ui.js';

export async function openSettings() {
  const isLeaving = await openDialog(say('settings'), (close) => html`
    ${PhoneSettings()}
    ${hostOrigin && Button(language === 'zh' ? 'English' : '中文', switchLanguage)}
    ${!hostOrigin && 'registerProtocolHandler' in navigator && Button(say('take_numbers'), registerTelHandler, { icon: 'external-link' })}
    ${Select('shortcuts', say('key_shortcuts'), shortcutMode(), (mode) => localStorage.setItem('shortcuts', mode),
      MODES.map((mode) => [mode, say(`shortcuts_${mode}`, { modifier: MODIFIER })]))}
    ${!sessionStorage.getItem('token') && html`<a href="/account" target="_blank">${say('account')}</a>`}
    ${Button(say('log_out'), () => close(true), { id: 'log-out', icon: 'log-out' })}`, { outlivesCall: true });
  if (isLeaving && (await confirmDraftLoss()) && (await confirmSignOut(say('log_out')))) await leave();
}
