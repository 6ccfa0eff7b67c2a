// One review: the contact on the left, the scorecard on the right.

import { Avatar, Button, Panel, html, joined } from '../desk/ui.js';
import { appointment, say } from '../say.js';
import { Comments, Replies } from './comments.js';
import { StateChip } from './list.js';
import { Player } from './player.js';
import { Scorecard } from './scorecard.js';
import { isReviewer, navigate, send, store } from './store.js';
import { Transcript } from './transcript.js';
/** @import { Review } from './types.js' */

/** @param {Review} review */
export const Detail = (review) => html`
  <main key=${review.id}>
    <div class="column">
      <section class="panel">${Heading(review)}${review.channel === 'voice' && Player(review)}</section>
      ${Transcript(review)}
      ${Comments(review)}
    </div>
    <div class="column" tabindex="0" role="group" aria-label=${say('qa_scorecard')}>
      ${review.state === 'calibrating' && Progress(review)}
      ${Scorecard(review)}
      ${Replies(review)}
      ${isReviewer() && Actions(review)}
    </div>
  </main>`;

/** @param {Review} review */
function Heading(review) {
  const name = review.agent_name ?? review.agent;
  const origins = review.origins.map((origin) => origin.split(':')).map(([kind, rule]) => joined(say(`qa_${kind}`), rule));
  return html`
    <div id="heading" class="identity">
      ${Avatar(name)}
      <div class="lines">
        <h1>${name}</h1>
        <small>${joined(appointment(review.started_at), review.client, review.queue, review.contact)}</small>
      </div>
      <span class="chips">${StateChip(review.state)}${origins.map((origin) => html`<span class="chip plain">${origin}</span>`)}</span>
    </div>`;
}

/** @param {Review} review */
const Progress = ({ id, reviewers }) => Panel('calibration', say('qa_calibration'), html`
  <p class="dim">${say('qa_blind')}</p>
  <p>${reviewers.length > 0 && say('qa_submitted', { names: reviewers.join(', ') })}</p>`,
reviewers.length > 1 && Button(say('qa_close'), () => send('POST', `/${id}/close`), { id: 'close-calibration' }));

/** @param {Review} review */
function Actions({ id, state, contact, agent, form, reviewers }) {
  const next = store.list.find((other) => other.state === 'pending' && other.id !== id);
  const calibrate = () => send('POST', '', { contact, agent, scorecard: form.name, calibration: true }, (opened) => navigate(opened.id));
  const remove = () => confirm(say('qa_confirm_delete')) && send('DELETE', `/${id}`, {}, () => navigate(next?.id ?? ''));
  return html`
    <p class="row">
      ${next && Button(say('qa_next'), () => navigate(next.id), { id: 'next' })}
      ${state !== 'calibrating' && Button(say('qa_calibrate'), calibrate, { id: 'calibrate', icon: 'users' })}
      ${(!reviewers.length || store.user.role === 'admin') && Button(say('delete'), remove, { icon: 'trash' })}
    </p>`;
}
