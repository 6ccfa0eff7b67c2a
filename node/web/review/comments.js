// Reviewers' comments, and the replies between agent and reviewer.

import { Button, IconButton, Lines, Panel, html, joined, submitting, withValue } from '../desk/ui.js';
import { clock, moment, say } from '../say.js';
import { isLoaded, playFrom, positionMs } from './player.js';
import { isReviewer, redraw, send, store } from './store.js';
/** @import { Comment, Review } from './types.js' */

/** @param {string} id @param {string} label @param {string} value @param {(text: string) => unknown} onInput */
export const TextArea = (id, label, value, onInput) => html`
  <label class="field"><span>${label}</span><textarea id=${id} rows="2" value=${value} onInput=${withValue(onInput)} /></label>`;

/** @param {Review} review */
export const Comments = (review) => (isReviewer() || review.comments.length > 0) && Panel('comments', say('qa_comments'), html`
  <ul class="list" tabindex="0">${review.comments.map((comment) => Item(review, comment))}</ul>
  ${isReviewer() && Composer(review)}`);

/** @param {Review} review @param {Comment} comment */
function Item(review, { id, by, at_ms: at, message, text }) {
  const mayDelete = store.user.role === 'admin' || (isReviewer() && by === store.user.name);
  return html`
    <li key=${id} class="prose">
      ${at !== null && Button(clock(at), () => playFrom(at), { tone: 'note' })}
      ${message !== null && Button(`#${message}`, () => document.getElementById(`message-${message}`)?.focus(), { tone: 'note' })}
      ${Lines(text, by)}
      ${mayDelete && IconButton('trash', say('delete'), () => send('DELETE', `/${review.id}/comments/${id}`))}
    </li>`;
}

/** The position is fixed at the first keystroke, while playback continues. @param {Review} review */
function Composer(review) {
  const isCall = review.channel === 'voice';
  const anchor = isLoaded() && !store.comment ? positionMs() : store.anchor;
  const body = { text: store.comment, [isCall ? 'at_ms' : 'message']: anchor };
  const add = () => send('POST', `/${review.id}/comments`, body, () => redraw({ comment: '', anchor: null }));
  return html`
    <form class="inline" onSubmit=${submitting(add)}>
      ${anchor !== null && html`<span class="chip note">${isCall ? clock(anchor) : `#${anchor}`}</span>`}
      <input id="comment" required autocomplete="off" aria-label=${say('qa_comment')} placeholder=${say('qa_comment')}
        value=${store.comment} onInput=${withValue((comment) => redraw({ comment, anchor }))} />
      <button id="add-comment">${say('add')}</button>
    </form>`;
}

/** @param {Review} review */
export function Replies({ id, state, replies }) {
  const isAgent = store.user.role === 'agent';
  if (!isAgent && !replies.length) return null;
  const reply = (/** @type {boolean} */ dispute) => () => send('POST', `/${id}/replies`, { text: store.reply, dispute }, () => redraw({ reply: '' }));
  return Panel('replies', say('qa_replies'), html`
    <ul class="list">
      ${replies.map(({ by, at, kind, text }) => html`<li class="prose">${Lines(text, joined(say(`qa_${kind}`), by, moment(at)))}</li>`)}
    </ul>
    ${TextArea('reply', say('qa_reply'), store.reply, (text) => redraw({ reply: text }))}
    <p class="row">
      ${isAgent && state !== 'acknowledged' && Button(say('qa_acknowledge'), reply(false), { id: 'acknowledge', icon: 'check', tone: 'main' })}
      ${isAgent && Button(say('qa_dispute'), reply(true), { id: 'dispute', icon: 'hand' })}
      ${!isAgent && Button(state === 'disputed' ? say('qa_uphold') : say('send'), reply(false), { id: 'respond', icon: 'send' })}
    </p>`);
}
