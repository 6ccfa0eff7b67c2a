// Alerts: desktop notifications while the window is in the background, the tab title, and failed call attempts.

import { say } from '../say.js';
import { chime } from './audio.js';
import { unreadThreads } from './inbox.js';
import { softphone } from './softphone.js';
import { headline, partyName, stageName, stageOf } from './stage.js';
import { redraw, store, warn } from './store.js';
import { Button, joined } from './ui.js';
/** @import { Desk } from './types.js' */

/** The announced call's text, and its notification. @type {{text: string, notification: Notification | null}} */
let ringing = { text: '', notification: null };

/** The last warning about a failed call attempt, which the next call dismisses. */
let failure = '';

const permission = () => ('Notification' in window ? Notification.permission : 'denied');

/** Reading the permission blocks on the browser process, so a render uses this copy. */
let isUndecided = permission() === 'default';

function rereadPermission() {
  isUndecided = permission() === 'default';
  redraw();
}

/** Browsers refuse the request in a cross-origin frame. */
export const NotificationsButton = () => isUndecided && window.parent === window &&
  Button(say('notifications_on'), () => Notification.requestPermission().then(rereadPermission), { icon: 'bell' });

/** @param {Desk} desk */
export const unreadMessages = ({ messages }) => messages.filter(({ at }) => at > (sessionStorage.getItem('seen') ?? ''));

/** @param {Desk} desk */
export function dismissMessages({ messages }) {
  sessionStorage.setItem('seen', messages.at(-1)?.at ?? '');
  redraw();
}

/** @param {Desk} desk @param {Desk | null} previous */
export function announce(desk, previous) {
  announceCall(desk);
  if (!previous) return;
  const message = desk.messages.at(-1);
  if (message && message.at !== previous.messages.at(-1)?.at) notify('message', message.from, message.text);
  if ((desk.new_voicemail ?? 0) > (previous.new_voicemail ?? 0)) notify('voicemail', say('new_voicemail'), '');
  if (desk.call && desk.call.id !== previous.call?.id && store.notice.text === failure) warn('');
  const { unanswered } = desk;
  if (!unanswered || unanswered.at === previous.unanswered?.at) return;
  const { call } = previous;
  const wasDialling = call?.id === unanswered.call && call.state === 'ringing';
  const party = call?.consult?.with ?? (wasDialling && partyName(previous));
  failure = joined(party, say('unreached', { why: say(`vain_${unanswered.why}`) }));
  warn(failure);
}

softphone.onRingChange = () => store.desk && announceCall(store.desk);

/** @param {Desk} desk */
function announceCall(desk) {
  const stage = stageOf(desk);
  const text = stage === 'ringing' || stage === 'preview' ? joined(headline(desk), desk.call?.queue) : '';
  document.title = text ? `☎ ${text}` : joined(unreadThreads() && `(${unreadThreads()})`, stageName(desk), 'Strowger');
  if (text === ringing.text) return;
  const title = say(stage === 'preview' ? 'campaigns' : 'incoming_call');
  // A notification with the same tag replaces the previous one without alerting again.
  const notification = text ? notify('call', title, text) : null;
  if (!notification) ringing.notification?.close();
  ringing = { text, notification };
}

/** Announces a conversation or message, silently during a call. @param {string} id @param {string} title @param {string} body */
export function alertAgent(id, title, body) {
  notify(id, title, body);
  if (!store.desk?.call && navigator.userActivation?.hasBeenActive) chime();
}

/** @param {string} tag @param {string} title @param {string} body */
function notify(tag, title, body) {
  if (permission() !== 'granted' || document.hasFocus()) return null;
  try {
    const notification = new Notification(title, { tag, body, requireInteraction: tag === 'call' });
    notification.addEventListener('click', () => window.focus());
    return notification;
  } catch {
    // Mobile browsers allow notifications only from a service worker.
    return null;
  }
}
