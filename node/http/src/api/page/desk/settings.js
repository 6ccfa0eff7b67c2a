// The settings dialog.

import { say } from '../say.js';
import { registerTelHandler } from './click-to-dial.js';
import { openDialog } from './dialog.js';
import { areShortcutsOn } from './keyboard.js';
import { PhoneSettings } from './phone-panel.js';
import { leave } from './session.js';
import { Button, html } from './ui.js';

const toggleShortcuts = () => localStorage.setItem('shortcuts', areShortcutsOn() ? 'off' : 'on');

export async function openSettings() {
  const isLeaving = await openDialog(say('settings'), (close) => html`
    ${PhoneSettings()}
    ${'registerProtocolHandler' in navigator && Button(say('take_numbers'), registerTelHandler, { icon: 'external-link' })}
    <label class="inline">
      <input type="checkbox" checked=${areShortcutsOn()} onChange=${toggleShortcuts} />${say('key_shortcuts')}
    </label>
    ${!sessionStorage.getItem('token') && html`<a href="/account" target="_blank">${say('account')}</a>`}
    ${Button(say('log_out'), () => close(true), { id: 'log-out', icon: 'log-out' })}`, { outlivesCall: true });
  if (isLeaving) await leave();
}
