// The conversation in the workspace: its state and commands, its transcript, and the editor or the offer.

import { clock, say } from '../say.js';
import { Editor, ReplyButtons } from './editor.js';
import { CHANNEL_ICONS, accept } from './inbox.js';
import { recipientsOf } from './message.js';
import { Presence, Typing } from './presence.js';
import { now } from './store.js';
import { assign, canPark, correctAddress, markSpam, merge, park, resend, resume, snooze } from './thread-actions.js';
import { StateChips } from './thread-list.js';
import { Transcript, scrollToUnread } from './transcript.js';
import { Button, Icon, IconButton, html, joined } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Desk, MessageControls } from './types.js' */

/** @param {Thread} thread @returns {MessageControls} */
const controlsOf = (thread) => ({
  version: [thread.isOffered, thread.acceptsReply, thread.defaults?.cc.length].join(),
  header: (message) => ReplyButtons(thread, message),
  failure: (message) => !thread.isOffered && html`
    <p class="row links">
      ${Button(say('resend'), () => resend(thread, message), { tone: 'link resend', icon: 'rotate-ccw' })}
      ${thread.defaults && message.status === 'failed' &&
        Button(say('correct_address'), () => correctAddress(thread, message), { tone: 'link correct', icon: 'square-pen' })}
    </p>`,
});

/** @param {Desk} desk @param {Thread} thread */
function Commands(desk, thread) {
  const { state, channel } = thread.row;
  return html`
    <p class="row commands">
      ${!thread.isOffered && [
        state !== 'active' && Button(say('key_resume'), () => resume(thread), { id: 'thread-resume', icon: 'play', tone: 'main' }),
        canPark(thread) && [
          state !== 'pending' && Button(say('state_pending'), () => park(thread, 'pending'), { id: 'thread-pending', icon: 'hourglass' }),
          Button(say('snooze'), () => snooze(desk, thread), { id: 'thread-snooze', icon: 'alarm-clock' }),
          IconButton('user-plus', say('assign'), () => assign(thread), 'thread-assign'),
          channel !== 'fax' && IconButton('merge', say('merge_thread'), () => merge(thread), 'thread-merge'),
        ],
      ]}
      ${IconButton('ban', say('mark_spam'), () => markSpam(thread), 'thread-spam')}
    </p>`;
}

/** @param {Desk} desk @param {Thread} thread */
const OfferControls = (desk, thread) => html`
  <p class="row">
    ${Button(say('accept'), () => accept(thread), { id: 'accept', tone: 'go', icon: 'check' })}
    ${Button(say('key_decline'), () => thread.release('decline'), { id: 'decline' })}
    <span class="dim">${say('left', { time: clock(Date.parse(thread.row.offer_ends_at ?? '') - now(desk)) })}</span>
  </p>`;

/** @param {Thread} thread */
const Outbox = ({ local }) => local.outbox.map((reply) => html`
  <div key=${reply.id} class="bubble ${reply.note ? 'note' : 'agent'}">
    <small>${recipientsOf(reply)}</small><p class="prose">${reply.text}</p><small class="delivery">${say('status_sending')}</small>
  </div>`);

/** @param {Desk} desk @param {Thread} thread */
export function ThreadPanel(desk, thread) {
  const { channel, account, subject, customer_left: hasLeft } = thread.row;
  return html`
    <section id="thread">
      <div class="thread-head">
        <div class="lines">
          <h2 title=${subject} dir="auto">${subject || thread.name}</h2>
          <div class="row">
            <small>${Icon(CHANNEL_ICONS[channel])} ${joined(say(`channel_${channel}`), account.split(':')[1])}</small>
            ${StateChips(thread)}${Presence(thread)}
          </div>
        </div>
        ${Commands(desk, thread)}
      </div>
      ${Transcript('transcript', thread, controlsOf(thread), [Outbox(thread), hasLeft && html`<p class="callout note">${say('customer_left')}</p>`])}
      ${thread.hasUnreadBelow && Button(say('unread_below'), () => scrollToUnread(thread.unreadMessages), { id: 'unread-below', tone: 'main' })}
      ${Typing(thread)}
      ${thread.isOffered ? OfferControls(desk, thread) : thread.acceptsReply && Editor(thread)}
    </section>`;
}
