// The reply editor. For an e-mail it shows every recipient, and whether the customer is among them.

import { say } from '../say.js';
import { confirm } from './dialog.js';
import { authorOf, sentAt } from './message.js';
import { reportTyping } from './presence.js';
import { answering, forwarding, isSameAddress, parseAddresses, toCustomer } from './recipients.js';
import { focus } from './store.js';
import { canPark, sendAnd } from './thread-actions.js';
import { openTab } from './tools.js';
import { Button, Icon, IconButton, SaveStatus, html, joined, submitting, withValue } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Addressing, Message } from './types.js' */

/** Changes the recipients, and keeps the text. @param {Thread} thread @param {Addressing} addressing */
function address(thread, addressing) {
  thread.edit(addressing);
  focus(addressing.to.length ? 'reply' : 'reply-to');
}

/** @param {Thread} thread @param {Message} message */
export function ReplyButtons(thread, message) {
  /** @param {boolean} isToAll */
  const answer = (isToAll) => () => address(thread, answering(thread, message, isToAll));
  return thread.defaults && thread.acceptsReply && message.sender !== 'automatic' && [
    IconButton('reply', say('key_reply'), answer(false)),
    answering(thread, message, true).cc.length > 0 && IconButton('reply-all', say('reply_all'), answer(true)),
    IconButton('forward', say('forward'), () => address(thread, forwarding(message))),
  ];
}

/** @param {Thread} thread */
async function discard(thread) {
  if (thread.hasDraft && !(await confirm(say('discard_question'), say('discard')))) return;
  thread.discard();
  focus('reply');
}

/** @param {Thread} thread */
function send(thread) {
  thread.sendReply();
  focus('reply');
  queueMicrotask(() => thread.local.outbox.length && document.querySelector('#transcript .bubble:last-of-type')?.scrollIntoView({ block: 'nearest' }));
}

/** Wraps the selection in a marker, or starts each of its lines with a bullet. @param {'**' | '_' | '- '} marker */
function format(marker) {
  const field = document.getElementById('reply');
  if (!(field instanceof HTMLTextAreaElement)) return;
  const { value, selectionStart, selectionEnd: end } = field;
  const start = marker === '- ' ? value.slice(0, selectionStart).lastIndexOf('\n') + 1 : selectionStart;
  const selection = value.slice(start, end);
  // Markers must touch their words, and cannot span lines.
  const marked = marker === '- ' ? selection.replace(/^/gm, marker) : selection.replace(/\S(.*\S)?/g, `${marker}$&${marker}`);
  field.setRangeText(marked || marker + marker, start, end, 'end');
  if (!marked) field.setSelectionRange(start + marker.length, start + marker.length);
  field.dispatchEvent(new Event('input'));
  field.focus();
}

/** Enter sends, except in an e-mail and in an IME. @param {Thread} thread @param {KeyboardEvent} event */
function onKeyDown(thread, event) {
  const hasModifier = event.ctrlKey || event.metaKey;
  const marker = /** @type {const} */ ({ b: '**', i: '_' })[/** @type {'b' | 'i'} */ (event.key)];
  if (hasModifier && !event.altKey && marker && thread.row.channel === 'email') {
    event.preventDefault();
    return format(marker);
  }
  const sends = !event.altKey && (hasModifier || (thread.row.channel !== 'email' && !event.shiftKey));
  if (event.key !== 'Enter' || event.isComposing || event.keyCode === 229 || !sends) return;
  event.preventDefault();
  if (event.shiftKey && canPark(thread)) sendAnd(thread, 'pending');
  else send(thread);
}

/** A text area that grows with its content. @param {string} value @param {object} attributes */
const Growing = (value, attributes) => html`<span class="growing" data-value=${value}><textarea value=${value} ...${attributes} /></span>`;

/** @param {KeyboardEvent} event */
function onRecipientKey(event) {
  if (event.key !== 'Enter' || event.isComposing) return;
  event.preventDefault();
  focus('reply');
}

/** @param {Thread} thread @param {'to' | 'cc'} field @param {string} label */
const RecipientField = (thread, field, label) => html`
  <label for="reply-${field}">${label}</label>
  ${Growing(thread.reply[field]?.join(', ') ?? '', {
    id: `reply-${field}`, rows: 1, inputmode: 'email', spellcheck: false, onKeyDown: onRecipientKey,
    onInput: withValue((text) => thread.edit({ [field]: text.split(', ') })),
  })}`;

/** @param {Thread} thread */
function Audience(thread) {
  const [{ to = [], cc = [], forward, reply_to: parent }, customer] = [thread.reply, thread.row.address];
  const all = parseAddresses([...to, ...cc]);
  const others = all.length - 1;
  const answered = thread.message(parent);
  const isSideReply = answered?.forwarded && all.join() === answering(thread, answered, false).to.join();
  // A masked address cannot be distinguished from others.
  if (!isSideReply && customer.startsWith('*') && (forward || parent || all[0] !== customer)) return null;
  if (isSideReply || !all.some((recipient) => isSameAddress(recipient, customer))) {
    return html`<span id="audience" class="chip consult">${Icon('lock')}${say('audience_side')}</span>`;
  }
  if (thread.message(forward)?.forwarded) return html`<span id="audience" class="chip error">${say('audience_discloses')}</span>`;
  return html`<span id="audience" class="chip">${say(others ? 'audience_copies' : 'audience_customer', { n: others })}</span>`;
}

/** @param {Thread} thread */
function Envelope(thread) {
  const { reply: { to, cc = [], forward, reply_to: parent }, defaults } = thread;
  const latest = thread.chronological.filter(({ sender, forwarded }) => sender === 'customer' && !forwarded).at(-1);
  const isToCustomer = !forward && to?.join() === defaults?.to.join();
  const [hasCc, source] = [parseAddresses(cc).length > 0, thread.message(forward ?? parent)];
  return html`
    <div class="row modes">
      ${Button(say('key_reply'), () => address(thread, toCustomer(thread, false)), { id: 'mode-reply', icon: 'reply', pressed: isToCustomer && !hasCc })}
      ${Boolean(defaults?.cc.length) &&
        Button(say('reply_all'), () => address(thread, toCustomer(thread, true)), { id: 'mode-reply-all', icon: 'reply-all', pressed: isToCustomer && hasCc })}
      ${latest && Button(say('forward'), () => forward || address(thread, forwarding(latest)), { id: 'mode-forward', icon: 'forward', pressed: Boolean(forward) })}
      <small class="dim">${say('mail_from')}: ${defaults?.from}</small>
      ${Audience(thread)}
    </div>
    <div class="recipients">${RecipientField(thread, 'to', say('compose_to'))}${RecipientField(thread, 'cc', say('mail_cc'))}</div>
    ${source && html`
      <small id="reply-source" class="dim">
        ${joined(say(forward ? 'forwards_mail' : 'answers_mail', { name: authorOf(thread, source) }), sentAt(source),
          forward && source.attachments.map(({ name }) => name).join(', '))}
      </small>`}`;
}

/** The signature and the quoting option. @param {Thread} thread */
function Trailer(thread) {
  const { reply: { quote, forward }, defaults } = thread;
  return html`
    <div class="inline trailer small dim">
      <span id="signature" title=${defaults?.signature}>${joined(...defaults?.signature.split('\n') ?? [])}</span>
      ${!forward && html`
        <label class="inline">
          <input id="reply-quote" type="checkbox" checked=${quote} onChange=${() => thread.edit({ quote: !quote })} />${say('quote_mail')}
        </label>`}
    </div>`;
}

/** @param {Thread} thread */
function SendButtons(thread) {
  const disabled = thread.uploads > 0 || !thread.isDraftLoaded;
  return html`
    <span class="row send">
      ${canPark(thread) && html`
        <button id="send-close" type="button" disabled=${disabled} onClick=${() => sendAnd(thread, 'close')}>${say('send_close')}</button>
        <button id="send-pending" type="button" disabled=${disabled} title="Ctrl+Shift+Enter" onClick=${() => sendAnd(thread, 'pending')}>
          ${say('send_pending')}
        </button>`}
      <button id="send" class="main" disabled=${disabled}>${Icon('send')}${say('send')}</button>
    </span>`;
}

/** @param {Thread} thread */
export function Editor(thread) {
  const { reply: { text, attachments }, row: { channel, address: customer }, defaults } = thread;
  const [takesFiles, isEdited] = [channel !== 'sms', thread.hasDraft || Boolean(thread.draft.value?.to)];
  /** @param {{currentTarget: HTMLInputElement}} event */
  const onChange = ({ currentTarget: input }) => {
    thread.attach([...input.files ?? []]);
    input.value = '';
  };
  /** Office applications copy text together with an image of it. @param {ClipboardEvent} event */
  const onPaste = ({ clipboardData: data }) => takesFiles && data?.files.length && !data.getData('text') && thread.attach([...data.files]);
  /** @param {DragEvent} event */
  const onDrag = (event) => {
    if (!event.dataTransfer?.types.includes('Files')) return;
    event.preventDefault();
    if (takesFiles && event.type === 'drop') thread.attach([...event.dataTransfer.files]);
  };
  const onInput = withValue((text) => {
    thread.edit({ text });
    reportTyping(thread);
  });
  return html`
    <form id="editor" onSubmit=${submitting(() => send(thread))} onDragOver=${onDrag} onDrop=${onDrag}>
      <div class="envelope">
        ${defaults ? Envelope(thread) : channel !== 'chat' && html`<small class="dim">${say('compose_to')}: ${customer}</small>`}
      </div>
      ${Growing(text, {
        id: 'reply', rows: 2, dir: 'auto', 'aria-label': say('key_reply'), onPaste, onInput, onKeyDown: onKeyDown.bind(null, thread),
        placeholder: say(channel === 'email' ? 'reply_hint_email' : 'reply_hint'),
      })}
      ${defaults && Trailer(thread)}
      <p class="row">
        ${attachments.map((id) => html`
          <span key=${id} class="chip file">
            ${thread.local.files[id]}
            ${IconButton('x', say('delete'), () => thread.edit({ attachments: attachments.filter((other) => other !== id) }))}
          </span>`)}
      </p>
      <div class="row">
        ${channel === 'email' && [
          IconButton('bold', say('format_bold'), () => format('**'), 'format-bold'),
          IconButton('italic', say('format_italic'), () => format('_'), 'format-italic'),
          IconButton('list', say('format_list'), () => format('- '), 'format-list'),
        ]}
        ${IconButton('book-open', say('canned_replies'), () => openTab('faq', 'question'), 'canned')}
        ${takesFiles && IconButton('paperclip', say('attach_files'), () => document.getElementById('files')?.click())}
        <input id="files" type="file" multiple hidden onChange=${onChange} />
        ${isEdited && IconButton('trash', say('discard_draft'), () => discard(thread), 'discard')}
        ${SaveStatus(thread.uploads ? say('uploading') : isEdited ? thread.draft.status || say('saved') : '')}
        ${SendButtons(thread)}
      </div>
    </form>`;
}
