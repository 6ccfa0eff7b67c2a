// FAQ search, which counts the answers that agents read. The answers are also the canned replies.

import { say } from '../say.js';
import { selectedThread } from './inbox.js';
import { Search } from './search.js';
import { focus, store } from './store.js';
import { collapseTools } from './tools.js';
import { Button, Empty, Failure, SearchBox, html } from './ui.js';
/** @import { Faq } from './types.js' */

/** The best match opens automatically, and counts as read after this time. */
const READ_MS = 4000;

/** @type {Search<Faq[]>} */
export const faq = new Search((text) => store.link.search(`/v1/faq?limit=8&q=${text}`));
const counted = new Set();
let readTimer = 0;

/** Counts an answer once per search. A lost count is not worth an error. @param {Faq | undefined} entry */
function count(entry) {
  if (!entry || counted.has(entry.question)) return;
  counted.add(entry.question);
  store.link.command({ type: 'faq_opened', question: entry.question }).catch(() => {});
}

/** @param {string} text */
function type(text) {
  faq.type(text);
  clearTimeout(readTimer);
  if (text.trim()) readTimer = setTimeout(() => count(results()?.[0]), READ_MS);
  else counted.clear();
}

/** Appends an answer to the reply. @param {Faq | undefined} entry */
function insert(entry) {
  const thread = selectedThread();
  if (!entry || !thread?.acceptsReply) return;
  thread.edit({ text: `${thread.reply.text}\n${entry.answer}`.trimStart() });
  collapseTools();
  count(entry);
  focus('reply');
}

/** Another client's answers are hidden during a conversation. */
const results = () => faq.result?.filter(({ client }) => !client || !selectedThread() || client === selectedThread()?.row.client);

export const FaqTab = () => html`
  ${SearchBox('question', say('key_faq'), faq.text, type)}
  ${Failure(faq.error)}
  ${results()?.map((entry, index) => html`
    <details key=${entry.question} open=${index === 0 && Boolean(faq.text)}>
      <summary onClick=${() => count(entry)}>${entry.question}</summary>
      <p class="prose">${entry.answer}</p>
      ${selectedThread()?.acceptsReply && Button(say('insert_reply'), () => insert(entry), { tone: 'link' })}
    </details>`)}
  ${results()?.length === 0 && Empty('book-open', say('nothing_found'))}`;
