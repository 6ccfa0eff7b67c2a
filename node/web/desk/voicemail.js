// The voicemail box of the user's extension, and those that it shares.

import { appointment, clock, say } from '../say.js';
import { confirm } from './dialog.js';
import { Search } from './search.js';
import { attempt, store } from './store.js';
import { Empty, Failure, IconButton, Lines, html, joined } from './ui.js';
/** @import { DialControl, Voicemail } from './types.js' */

/** The messages, newest first; null without a voicemail box. @type {Search<Voicemail[]>} */
export const voicemail = new Search(async () => {
  const boxes = await store.link.search('/v1/mailboxes');
  /** @type {Voicemail[]} */
  const messages = [];
  for (const box of boxes) messages.push(...await store.link.search(`/v1/mailboxes/${encodeURIComponent(box.name)}`));
  return boxes.length ? messages.sort((a, b) => Date.parse(b.left_at) - Date.parse(a.left_at)) : null;
});

/** @type {{id: string, url: string} | null} */
let playing = null;

export function stopPlayback() {
  if (playing) URL.revokeObjectURL(playing.url);
  playing = null;
}

/** An audio element cannot send the bearer token, so the file is downloaded first. @param {string} id */
const play = (id) => attempt(async () => {
  const audio = await store.link.download(`/v1/messages/${id}/sound`);
  stopPlayback();
  playing = { id, url: URL.createObjectURL(audio) };
});

/** @param {string} id @param {boolean} isKept */
async function keep(id, isKept) {
  await attempt(() => store.link.write(isKept ? 'PUT' : 'DELETE', `/v1/messages/${id}/keep`, undefined, true));
  voicemail.load();
}

/** @param {string} id */
async function remove(id) {
  if (!(await confirm(say('voicemail_delete'), say('delete')))) return;
  await attempt(() => store.link.remove(`/v1/messages/${id}`));
  voicemail.load();
}

/** @param {DialControl} DialButton @param {Voicemail} message */
const Row = (DialButton, { id, from, left_at: at, length_ms: length, heard_at: heard, lost, kept }) => html`
  <li key=${id} class="wraps">
    ${Lines(
      [from === 'anonymous' ? say('no_number') : from, ' ', !heard && html`<span class="chip">${say('new')}</span>`],
      joined(appointment(at), lost ? say('voicemail_lost') : clock(length), kept && say('voicemail_kept')),
    )}
    ${!lost && IconButton('play', say('play'), () => play(id))}
    ${DialButton(from)}
    ${IconButton(kept ? 'undo-2' : 'star', say(kept ? 'voicemail_unkeep' : 'voicemail_keep'), () => keep(id, !kept))}
    ${IconButton('trash', say('delete'), () => remove(id))}
    ${playing?.id === id && html`<audio controls autoplay src=${playing.url} />`}
  </li>`;

/** @param {DialControl} DialButton */
export function VoicemailTab(DialButton) {
  const { result, error, isStale } = voicemail;
  if (error || isStale) return Failure(error);
  if (!result?.length) return Empty('voicemail', say(result ? 'no_voicemail' : 'no_mailbox'));
  return html`<ul class="list">${result.map((message) => Row(DialButton, message))}</ul>`;
}
