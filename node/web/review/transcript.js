// A call's transcript, which follows the player, or a conversation's messages.

import { Button, Icon, Panel, html, joined } from '../desk/ui.js';
import { clock, moment, say } from '../say.js';
import { playFrom, positionMs } from './player.js';
import { isReviewer, redraw, store } from './store.js';
/** @import { Message, Review } from './types.js' */

/** @param {Review} review */
export function Transcript(review) {
  if (review.channel === 'voice' && !store.transcript) return null;
  return Panel('dialogue', say('qa_transcript'), html`
    <div class="scroll" tabindex="0" role="group" aria-label=${say('qa_transcript')}>
      ${review.channel === 'voice' ? Segments() : store.messages.map((message) => Bubble(review, message))}
    </div>`);
}

/** Scrolls only the transcript, and not while the reader points at it. @param {HTMLElement | null} segment */
function follow(segment) {
  const list = segment?.parentElement;
  if (segment && list && !list.matches(':hover')) list.scrollTop = segment.offsetTop - list.clientHeight / 3;
}

function Segments() {
  const { state, segments = [] } = store.transcript ?? {};
  if (!segments.length) return html`<p class="dim">${say(`qa_transcript_${state}`)}</p>`;
  const now = positionMs();
  return segments.map(({ speaker, start_ms: start, end_ms: end, text }) => {
    const isCurrent = start <= now && now < end;
    return html`
      <button class="item segment" aria-current=${isCurrent} ref=${isCurrent ? follow : null} onClick=${() => playFrom(start)}>
        <small class="dim">${clock(start)}</small><small class="legend ${speaker}">${say(`qa_${speaker}`)}</small><span>${text}</span>
      </button>`;
  });
}

/** @param {number} anchor */
function commentOn(anchor) {
  redraw({ anchor });
  document.getElementById('comment')?.focus();
}

/** @param {Review} review @param {Message} message */
const Bubble = (review, { seq, at, sender, author, subject, text, attachments, forwarded, third_party: isThirdParty, from, to }) => html`
  <div key=${seq} id="message-${seq}" class="bubble ${sender}" tabindex="-1">
    <small>${joined(`#${seq}`, isThirdParty ? from : say(`qa_${sender}`), author, moment(at))}</small>
    ${forwarded && html`<small>${Icon('lock')} ${joined(say('side_thread'), ...to)}</small>`}
    ${subject && html`<strong>${subject}</strong>`}
    <p class="prose">${text}</p>
    ${attachments.map(({ name }) => html`<small>${Icon('paperclip')} ${name}</small>`)}
    ${review.comments.map((comment) => comment.message === seq && html`<p class="callout note prose">${comment.text}</p>`)}
    ${isReviewer() && Button(say('qa_comment'), () => commentOn(seq), { tone: 'link small' })}
  </div>`;
