// The softphone's status, device settings and DTMF keypad.

import { say } from '../say.js';
import { confirm, openDialog } from './dialog.js';
import { disable, enable, isSupported, phoneState, selectDevice, sendDtmf, softphone } from './softphone.js';
import { redraw } from './store.js';
import { Button, Icon, html, withValue } from './ui.js';

export function PhonePanel() {
  if (softphone.isElsewhere) {
    return html`
      <p class="dim small" role="status">${say('phone_elsewhere')}</p>
      ${Button(say('phone_here'), enable, { id: 'phone-here', icon: 'headset' })}`;
  }
  if (!softphone.activation) return isSupported && Button(say('phone_on'), enable, { id: 'phone-on', icon: 'headset' });
  return html`
    <div class="phone">
      <p class="inline">
        <i class="dot" data-state=${phoneState()} /><strong>${say('phone')}</strong>
        <span id="phone-state" class="dim" role="status">${say(`phone_${phoneState()}`)}</span>
      </p>
      <p class="inline dim">
        ${Icon('mic')}<meter id="said" aria-label=${say('microphone')} />
        ${Icon('volume-2')}<meter id="heard" aria-label=${say('speaker')} />
      </p>
    </div>`;
}

export const PhoneSettings = () => softphone.activation && [
  DeviceSelect('microphone', 'audioinput'),
  DeviceSelect('speaker', 'audiooutput'),
  Button(say('phone_off'), switchToDeskPhone, { id: 'phone-off', icon: 'phone' }),
];

async function switchToDeskPhone() {
  if (!softphone.call || (await confirm(say('ends_call'), say('phone_off')))) disable();
}

/** @param {'microphone' | 'speaker'} name @param {MediaDeviceKind} kind */
function DeviceSelect(name, kind) {
  const devices = softphone.devices.filter((device) => device.kind === kind && device.deviceId !== 'default');
  const selected = devices.find(({ deviceId }) => deviceId === localStorage.getItem(name));
  return devices.length > 0 && html`
    <label class="field">
      <span>${say(name)}</span>
      <select id=${name} value=${selected?.deviceId ?? ''} onChange=${withValue((id) => selectDevice(name, id))}>
        <option value="">${say('usual_device')}</option>
        ${devices.map(({ deviceId, label }) => html`<option value=${deviceId}>${label || deviceId}</option>`)}
      </select>
    </label>`;
}

/** Sends each digit as it is clicked, typed or pasted. */
export function openKeypad() {
  let sent = '';
  /** @param {string} text */
  const press = (text) => {
    const digits = text.replace(/[^\d*#]/g, '');
    if (digits) sendDtmf(digits);
    sent += digits;
    redraw();
  };
  return openDialog(say('key_keypad'), () => html`
    <input autofocus autocomplete="off" aria-label=${say('keypad_digits')} placeholder=${say('keypad_digits')}
      value=${sent} onInput=${(/** @type {InputEvent} */ event) => press(event.data ?? '')} />
    <div class="keypad">${[...'123456789*0#'].map((key) => Button(key, () => press(key)))}</div>`);
}
