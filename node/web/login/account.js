// The account page: links for the user's role, password, TOTP, hot desking PIN and logout.

import { fillNavigation } from '../navigation.js';
import { Problem, announce, element, field, newPassword, onSubmit, request, translate, translatePage } from './forms.js';

/** Pixels per QR module, and the quiet zone in modules. */
const QR_SCALE = 4;
const QR_MARGIN = 4;

/** @type {string | null} The TOTP key that awaits confirmation. */
let secret = null;

/** @type {typeof request} */
async function send(method, path, body) {
  try {
    return await request(method, path, body);
  } catch (error) {
    const code = error instanceof Problem ? error.code : '';
    if (code === 'SW0601') location.replace('/login?next=/account');
    throw code === 'SW0750' ? new Problem('wrong_password') : error;
  }
}

/** @param {Record<string, unknown>} visible by element id */
function show(visible) {
  for (const [id, isVisible] of Object.entries(visible)) element(id).hidden = !isVisible;
}

/** @param {string} id @param {string} state */
function badge(id, state) {
  element(id).textContent = translate(state);
  element(id).classList.toggle('good', ['on', 'set'].includes(state));
}

async function refresh() {
  const { name, role, user } = await send('GET', '/v1/session');
  const hasPassword = user?.login === 'password';
  const hasPhone = ['agent', 'user'].includes(role);
  element('name').textContent = name;
  element('role').textContent = translate(role === 'user' ? 'portal_user' : role);
  field('user').defaultValue = name;
  element('pin-help').textContent = translate('pin_help', user?.agent_number);
  // The CLI's default port is not the browser's.
  const url = location.port ? location.origin : `${location.origin}:443`;
  element('command').textContent = `strowger login ${url}${hasPassword ? ` --user ${name}` : ''}`;
  badge('totp-state', user?.totp ? 'on' : 'off');
  badge('pin-state', user?.pin ?? 'unset');
  fillNavigation(element('pages'), role);
  show({
    'password-card': hasPassword,
    'totp-card': hasPassword,
    'totp-begin': !user?.totp && !secret,
    'totp-enable': secret,
    'totp-disable': user?.totp,
    'pin-card': user?.agent_number,
    'terminal-card': !hasPhone || !hasPassword,
    'copy-token': user?.login === 'sso',
  });
}

/** @param {string[]} rows */
function drawQrCode(rows) {
  const canvas = /** @type {HTMLCanvasElement} */ (element('qr'));
  canvas.width = canvas.height = (rows.length + 2 * QR_MARGIN) * QR_SCALE;
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
  context.fillStyle = 'white';
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.fillStyle = 'black';
  context.scale(QR_SCALE, QR_SCALE);
  for (const [y, row] of rows.entries()) {
    for (const { index: x } of row.matchAll(/1/g)) context.fillRect(x + QR_MARGIN, y + QR_MARGIN, 1, 1);
  }
}

/** @param {string} id of the form @param {string} setting @param {() => object} body @param {string} confirmation */
function bindSettingForm(id, setting, body, confirmation) {
  onSubmit(id, async (form) => {
    await send('PUT', `/v1/session/${setting}`, body());
    if (setting === 'totp') secret = null;
    form.reset();
    await refresh();
    return translate(confirmation);
  });
}

translatePage();
bindSettingForm('password-card', 'password', () => ({ password: field('password').value, new_password: newPassword() }), 'password_saved');
bindSettingForm('totp-enable', 'totp', () => ({ password: field('enable-password').value, secret, code: field('code').value }), 'totp_enabled');
bindSettingForm('totp-disable', 'totp', () => ({ password: field('disable-password').value }), 'totp_disabled');
bindSettingForm('pin-card', 'pin', () => ({ pin: field('pin').value }), 'pin_saved');

onSubmit('totp-begin', async () => {
  const key = await send('POST', '/v1/session/totp');
  secret = key.secret;
  element('secret').textContent = key.secret;
  drawQrCode(key.qr);
  await refresh();
  field('code').focus();
});

onSubmit('copy-token', async () => {
  await navigator.clipboard.writeText((await send('POST', '/v1/session/token')).token);
  return translate('token_copied');
});

onSubmit('logout', async () => {
  await send('POST', '/v1/logout');
  sessionStorage.clear();
  location.replace('/login');
});

await refresh().catch((error) => announce(element('name'), error));
