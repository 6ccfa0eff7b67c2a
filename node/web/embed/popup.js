// The login popup. It passes the session's token to the embedded desktop, and never to another origin.

import { Refused } from '../link.js';
import { explain, sessionToken } from '../login.js';
import { say, sayAll } from '../say.js';
import { POPUP_FORM } from './frame.js';

sayAll();
try {
  const token = await sessionToken();
  // An identity provider's Cross-Origin-Opener-Policy severs the opener. The next popup finds the session.
  if (window.opener) window.opener.postMessage({ token }, location.origin);
  else explain(say('login_title'), say('login_again'));
} catch (error) {
  if (error instanceof Refused && !error.isTransient) location.replace(POPUP_FORM);
  else {
    explain(say('login_title'), say('no_contact'));
    setTimeout(() => location.reload(), 2000);
  }
}
