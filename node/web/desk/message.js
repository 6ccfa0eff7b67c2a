// One message of a transcript: its sender and recipients, its text with the quotation folded, and its delivery status.

import { isToday, moment, say, timeOfDay } from '../say.js';
import { Component } from '../vendor/preact.js';
import { Attachments, download } from './attachments.js';
import { hasFailed } from './message-log.js';
import { Button, Icon, IconButton, html, joined } from './ui.js';
/** @import { MessageLog } from './message-log.js' */
/** @import { Message, MessageControls } from './types.js' */

/** In addition to the server's sanitiser and the frame's sandbox. */
const HTML_PROLOGUE = `<!doctype html><meta http-equiv="Content-Security-Policy" content="default-src 'none'"><base target="_blank">`;
/** Printable ASCII without quotes and brackets, and without the punctuation that ends a sentence. */
const LINK = /(\bhttps?:\/{2}[!#-&*-;=?-Z_a-z~]{0,2000}[\w/=#-])/;
/** Bold and italic words, as the server formats them in a reply. */
const EMPHASIS = /((?<![\w*/])\*\*[^\s*](?:[^*\n]*[^\s*])?\*\*(?![a-z\d*/])|(?<![\w/])_[^\s_](?:[^_\n]*[^\s_])?_(?![\w/]))/i;

/** @param {MessageLog} log @param {Message} message */
export function authorOf(log, { sender, author, author_name: authorName, third_party: isThirdParty, from, from_name: name }) {
  if (sender === 'customer') return (isThirdParty && (name || from)) || log.name;
  return sender === 'automatic' ? say('automatic') : authorName ?? author ?? '';
}

/** @param {Message} message */
export const sentAt = ({ at }) => joined(!isToday(at) && moment(at), timeOfDay(Date.parse(at)));

/** @param {string} text */
const Linked = (text) =>
  text.split(LINK).map((part, index) => (index % 2 ? html`<a href=${part} target="_blank" rel="noreferrer">${part}</a>` : part));

/** @param {string} text @returns {unknown[]} */
const Emphasised = (text) => text.split(EMPHASIS).map((part, index) => {
  if (index % 2 === 0) return Linked(part);
  return part.startsWith('_') ? html`<i>${Emphasised(part.slice(1, -1))}</i>` : html`<b>${Emphasised(part.slice(2, -2))}</b>`;
});

/** @param {string} text */
const Prose = (text, isFormatted = false) => text && html`<p class="prose" dir="auto">${(isFormatted ? Emphasised : Linked)(text)}</p>`;

/** @param {{to?: string[], cc?: string[]}} message */
export const recipientsOf = ({ to, cc }) =>
  joined(to?.length && `${say('compose_to')}: ${to.join(', ')}`, cc?.length && `${say('mail_cc')}: ${cc.join(', ')}`);

/** @param {Message} message @param {MessageControls} [controls] */
function DeliveryFailure(message, controls) {
  const { status, error, undelivered } = message;
  // The error of a partial failure lists each recipient with the reason.
  const to = undelivered?.length && error?.match(/^not delivered to (.*)/s)?.[1];
  const text = to ? say('undelivered_to', { to }) : joined(say(`status_${status}`), error);
  return html`<div class="callout error">${Icon('triangle-alert')}<div>${text}${controls?.failure(message)}</div></div>`;
}

/** @typedef {{log: MessageLog, message: Message, version: string, controls?: MessageControls}} BubbleProps */
/** @typedef {{isUnfolded: boolean, frame: string}} BubbleState */

/**
 * It renders again only if its message or `version` changes, so a long transcript costs little.
 * @extends {Component<BubbleProps, BubbleState>}
 */
export class Bubble extends Component {
  state = { isUnfolded: false, frame: '' };

  /** @param {Bubble['props']} props @param {Bubble['state']} state */
  shouldComponentUpdate({ message, version }, state) {
    return message !== this.props.message || version !== this.props.version || state !== this.state;
  }

  componentWillUnmount() {
    if (this.state.frame) URL.revokeObjectURL(this.state.frame);
  }

  #toggleHtml() {
    const { frame } = this.state;
    URL.revokeObjectURL(frame);
    const page = new Blob([HTML_PROLOGUE, this.props.message.html ?? ''], { type: 'text/html; charset=utf-8' });
    this.setState({ frame: frame ? '' : URL.createObjectURL(page) });
  }

  #header() {
    const { log, message, controls } = this.props;
    const [{ sender, from, original, forwarded, seq }, author] = [message, authorOf(log, message)];
    if (log.row.channel !== 'email' || sender === 'note') {
      return html`<small>${joined(sender === 'note' && say('internal_note'), author, sentAt(message))}</small>`;
    }
    return html`
      <div class="mail-head">
        <span class="lines">
          <span><strong><bdi>${author}</bdi></strong> ${from && from !== author && html`<small>${`<${from}>`}</small>`}</span>
          <small>${recipientsOf(message)}</small>
        </span>
        <small>${sentAt(message)}</small>
        ${controls?.header(message)}
        ${original && IconButton('download', say('download_original'), () => download(log.path, { id: original, name: `${log.row.id}-${seq}.eml` }))}
      </div>
      ${message.subject && html`<strong class="subject" dir="auto">${say('case_subject')}: ${message.subject}</strong>`}
      ${forwarded && html`<small class="side-label">${Icon('lock')} ${say('side_thread')}</small>`}`;
  }

  #body() {
    const [{ log, message }, { isUnfolded, frame }] = [this.props, this.state];
    const { text, new_text: newText, signature, forward, quoted } = message;
    const parent = log.message(forward ?? quoted);
    const label = say(isUnfolded ? 'hide_quoted' : forward ? 'show_forwarded' : 'show_quoted');
    return html`
      ${frame
        ? html`<iframe sandbox="allow-popups allow-popups-to-escape-sandbox" title=${say('show_html')} src=${frame} />`
        : Prose(((!isUnfolded && newText) || text).trimEnd(), message.sender === 'agent' && Boolean(message.html))}
      ${signature && html`<small class="prose">${signature}</small>`}
      ${isUnfolded && parent && html`<blockquote>${Prose(parent.text)}</blockquote>`}
      <p class="row links small">
        ${!frame && Boolean(newText || parent) && Button(label, () => this.setState({ isUnfolded: !isUnfolded }), { tone: 'link fold', icon: 'ellipsis' })}
        ${message.html && Button(say(frame ? 'show_text' : 'show_html'), () => this.#toggleHtml(), { tone: 'link' })}
      </p>`;
  }

  render() {
    const { log, message, controls } = this.props;
    const { seq, sender, forwarded, notices, attachments, status, error } = message;
    return html`
      <div class="bubble ${sender} ${forwarded ? 'side' : ''}" data-seq=${seq}>
        ${this.#header()}
        ${hasFailed(message) && DeliveryFailure(message, controls)}
        ${notices?.map((notice) => html`<div class="callout note small">${notice}</div>`)}
        ${this.#body()}
        ${Attachments(log.path, attachments)}
        ${status !== 'received' && !hasFailed(message) && html`<small class="delivery">${joined(say(`status_${status}`), error)}</small>`}
      </div>`;
  }
}
