// Logout, for the desktop and the portal.

import { logOut } from '../login.js';
import { say } from '../say.js';
import { flushAll } from './autosave.js';
import { confirm } from './dialog.js';
import { softphone, stop } from './softphone.js';
import { attempt, store } from './store.js';

export async function leave() {
  if (softphone.call && !(await confirm(say('ends_call'), say('log_out')))) return;
  if (softphone.call) stop();
  await flushAll();
  await attempt(() => logOut(store.link));
}
