// The login page: password with optional TOTP, single sign-on, or an access token.

import { Problem, announce, element, enter, field, loadOptions, onSubmit, request, translate, translatePage } from './forms.js';

/** The page to return to. It must be of this origin, or a link could redirect anywhere. */
function nextPage() {
  const path = new URLSearchParams(location.search).get('next') ?? '/';
  const url = URL.canParse(path, location.origin) ? new URL(path, location.origin) : null;
  return url?.origin === location.origin ? url : new URL('/', location.origin);
}

const next = nextPage();
translatePage();

onSubmit('login', async () => {
  const [user, password, code] = ['user', 'password', 'code'].map((id) => field(id).value);
  try {
    await request('POST', '/v1/login', { user, password, code: code || null });
    enter(next.href);
  } catch (error) {
    const needsCode = error instanceof Problem && error.code === 'SW0751';
    const isFirstPrompt = needsCode && element('second-factor').hidden;
    if (needsCode) element('second-factor').hidden = false;
    const retry = field(needsCode || code ? 'code' : 'password');
    retry.focus();
    retry.select();
    if (code && error instanceof Problem && error.code === 'SW0750') throw new Problem('SW0751');
    if (!isFirstPrompt) throw error;
  }
});

onSubmit('token-login', async () => {
  await request('POST', '/login/token', { token: field('token').value.trim() });
  enter(next.href);
});

element('use-token').onclick = () => {
  const usesToken = element('token-login').hidden;
  element('token-login').hidden = !usesToken;
  element('login').hidden = usesToken;
  element('use-token').textContent = translate(usesToken ? 'use_password' : 'use_token');
  announce(element('login'), '');
  field(usesToken ? 'token' : 'user').focus();
};

await loadOptions({ next: next.pathname + next.search }).catch((error) => announce(element('login'), error));

const session = await request('GET', '/v1/session').catch(() => null);
if (session) {
  element('current').textContent = translate('continue_as', session.name);
  element('current').hidden = false;
}
