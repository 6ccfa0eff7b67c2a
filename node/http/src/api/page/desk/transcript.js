// A conversation's messages with their delivery status, and the reply editor.

import { clock, dayAfter, isToday, language, moment, say, timeOfDay } from '../say.js';
import { confirm, openDialog } from './dialog.js';
import { CHANNEL_ICONS, accept } from './inbox.js';
import { attempt, now, store } from './store.js';
import { openTab } from './tools.js';
import { Button, Failure, Icon, IconButton, Lines, SaveStatus, html, joined, submitting, withValue } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Attachment, Desk, Message } from './types.js' */

/** In addition to the server's sanitiser and the frame's sandbox. */
const HTML_PROLOGUE = `<!doctype html><meta http-equiv="Content-Security-Policy" content="default-src 'none'"><base target="_blank">`;

/** @param {Thread} thread @param {Attachment} attachment */
const download = ({ path }, { id, name }) => attempt(async () => {
  // With the sender's media type, the file could run as a page of this origin.
  const file = new Blob([await store.link.download(`${path}/attachments/${id}`)], { type: 'application/octet-stream' });
  const href = URL.createObjectURL(file);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  URL.revokeObjectURL(href);
});

/** @param {Thread} thread @param {string} markup */
async function showHtml(thread, markup) {
  const url = URL.createObjectURL(new Blob([HTML_PROLOGUE, markup], { type: 'text/html; charset=utf-8' }));
  await openDialog(thread.row.subject || thread.name, () => html`
    <iframe sandbox="allow-popups allow-popups-to-escape-sandbox" title=${say('show_html')} src=${url} />`, { owner: thread });
  URL.revokeObjectURL(url);
}

/** @param {Thread} thread @param {Message} message */
async function resend(thread, { seq, status }) {
  if (status === 'failed' || (await confirm(say('resend_unknown'), say('resend')))) await thread.command('retry', { seq });
}

/** Preact skips a node that it has rendered before, so a long transcript costs little. @type {WeakMap<Message, {key: string, node: unknown}>} */
const bubbles = new WeakMap();

/** @param {Thread} thread */
function Bubbles(thread) {
  const today = dayAfter(Date.now(), 0);
  return thread.messages.map((message) => {
    const { sender, author } = message;
    const from = { customer: thread.name, automatic: say('automatic') }[sender] ?? thread.context?.agent_names[author ?? ''] ?? author ?? '';
    const key = `${language} ${today} ${from}`;
    if (bubbles.get(message)?.key !== key) bubbles.set(message, { key, node: Bubble(thread, message, from) });
    return bubbles.get(message)?.node;
  });
}

/** @param {Thread} thread @param {Message} message @param {string} from */
function Bubble(thread, message, from) {
  const { seq, sender, at, text, html: markup, attachments, status, error } = message;
  const hasFailed = ['failed', 'unknown'].includes(status);
  return html`
    <div key=${seq} class="bubble ${sender}">
      <small>${joined(sender === 'note' && say('internal_note'), from, !isToday(at) && moment(at), timeOfDay(Date.parse(at)))}</small>
      <p class="prose" dir="auto">${text}</p>
      ${markup && Button(say('show_html'), () => showHtml(thread, markup), { tone: 'link' })}
      ${attachments.map((file) => Button(joined(file.name, `${Math.ceil(file.bytes / 1024)} KiB`), () => download(thread, file),
        { tone: 'link', icon: 'paperclip' }))}
      ${status !== 'received' && html`<small class=${hasFailed ? 'callout error' : 'delivery'}>${joined(say(`status_${status}`), error)}</small>`}
      ${hasFailed && Button(say('resend'), () => resend(thread, message), { tone: 'link', icon: 'rotate-ccw' })}
    </div>`;
}

/** Enter sends, except in an e-mail and in an IME. @param {Thread} thread @param {KeyboardEvent} event */
function onKeyDown(thread, event) {
  const sends = event.ctrlKey || event.metaKey || (thread.row.channel !== 'email' && !event.shiftKey);
  if (event.key !== 'Enter' || event.isComposing || event.keyCode === 229 || !sends) return;
  event.preventDefault();
  thread.sendReply();
}

/** @param {Thread} thread */
function Editor(thread) {
  const { reply: { text, attachments }, row: { channel } } = thread;
  const takesFiles = channel !== 'sms';
  /** @param {{currentTarget: HTMLInputElement}} event */
  const onChange = ({ currentTarget: input }) => {
    thread.attach([...input.files ?? []]);
    input.value = '';
  };
  /** Office programs copy text together with a picture of it. @param {ClipboardEvent} event */
  const onPaste = ({ clipboardData: data }) => takesFiles && data?.files.length && !data.getData('text') && thread.attach([...data.files]);
  return html`
    <form id="editor" class="stack" onSubmit=${submitting(() => thread.sendReply())}>
      <textarea id="reply" rows=${channel === 'email' ? 6 : 2} aria-label=${say('key_reply')} value=${text}
        placeholder=${say(channel === 'email' ? 'reply_hint_email' : 'reply_hint')} onPaste=${onPaste}
        onInput=${withValue((text) => thread.edit({ text }))} onKeyDown=${onKeyDown.bind(null, thread)} />
      <p class="row">
        ${attachments.map((id) => html`
          <span key=${id} class="chip file">
            ${thread.local.files[id]}
            ${IconButton('x', say('delete'), () => thread.edit({ attachments: attachments.filter((other) => other !== id) }))}
          </span>`)}
      </p>
      <div class="row">
        ${Button(say('canned_replies'), () => openTab('faq', 'question'), { id: 'canned', icon: 'book-open' })}
        ${takesFiles && IconButton('paperclip', say('attach_files'), () => document.getElementById('files')?.click())}
        <input id="files" type="file" multiple hidden onChange=${onChange} />
        ${SaveStatus(thread.uploads ? say('uploading') : text && thread.draft.status)}
        <button id="send" class="main" disabled=${thread.uploads > 0}>${Icon('send')}${say('send')}</button>
      </div>
    </form>`;
}

/** @param {Desk} desk @param {Thread} thread */
const OfferControls = (desk, thread) => html`
  <p class="row">
    ${Button(say('accept'), () => accept(thread), { id: 'accept', tone: 'go', icon: 'check' })}
    ${Button(say('key_decline'), () => thread.release('decline'), { id: 'decline' })}
    <span class="dim">${say('left', { time: clock(Date.parse(thread.row.offer_ends_at ?? '') - now(desk)) })}</span>
  </p>`;

/** @param {Desk} desk @param {Thread} thread */
export function Transcript(desk, thread) {
  const { channel, account, subject, customer_left: hasLeft } = thread.row;
  return html`
    <section id="thread" class="panel ${channel}">
      <div class="inline">
        ${Icon(CHANNEL_ICONS[channel])}${Lines(subject || thread.name, joined(say(`channel_${channel}`), account.split(':')[1]))}
      </div>
      <div id="transcript" role="log" tabindex="0" aria-label=${say('transcript')}>
        <div class="stack">
          ${Bubbles(thread)}
          ${thread.local.outbox.map(({ id, text, note }) => html`
            <div key=${id} class="bubble ${note ? 'note' : 'agent'}">
              <p class="prose">${text}</p><small class="delivery">${say('status_sending')}</small>
            </div>`)}
          ${hasLeft && html`<p class="callout note">${say('customer_left')}</p>`}
        </div>
      </div>
      ${Failure(thread.error)}
      ${thread.isOffered ? OfferControls(desk, thread) : thread.acceptsReply && Editor(thread)}
    </section>`;
}
