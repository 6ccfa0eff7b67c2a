// The invitation page, on which a new or reset user chooses a password or single sign-on.

import { announce, element, enter, field, loadOptions, newPassword, onSubmit, request, translatePage } from './forms.js';

const invitation = location.hash.slice(1);
translatePage();
addEventListener('hashchange', () => location.reload());

onSubmit('accept', async () => {
  await request('POST', '/v1/login/invitation', { invitation, password: newPassword() });
  enter('/');
});

try {
  field('user').value = await loadOptions({ invitation });
  element('accept').hidden = false;
  field('new-password').focus();
} catch (error) {
  announce(element('accept'), error);
  element('to-login').hidden = false;
}
