// New e-mail, SMS and fax messages, and the delivery status of the latest ones.

import { Refused, newId } from '../link.js';
import { say } from '../say.js';
import { Autosave } from './autosave.js';
import { selectedCase } from './cases.js';
import { openForm } from './dialog.js';
import { inbox, selectedThread } from './inbox.js';
import { parseAddresses } from './recipients.js';
import { recover } from './recovery.js';
import { isDiallable, remoteNumber } from './stage.js';
import { attempt, redraw, store, warn } from './store.js';
import { upload } from './thread.js';
import { Button, Field, Lines, SaveStatus, Select, html, joined, withValue } from './ui.js';

/** @typedef {{id: string, account: string, to: string, cc?: string, subject: string, text: string, customer?: string | null, case?: string | null}} Draft */
/** @typedef {{path: string, channel: string, to: string, status: string, error?: string | null, until: number}} Sent */

const FAX_MB = 10;
const SENT_LISTED = 5;
/** How long a receipt or bounce is awaited. Later failures reach supervisors by alarm. */
const RECEIPT_MS = 600_000;
const MASKED = /^\*{4}@\S+$/;
const FAILURES = ['failed', 'unknown'];
const UNLINKED = { customer: null, case: null };

/** @type {string[]} */
let faxLines = [];
/** @type {Sent[]} */
let sent = JSON.parse(sessionStorage.getItem('sent') ?? '[]');

/** The accounts that can start a conversation. */
export const senders = () => [...inbox.accounts.filter((account) => /^(email|sms):/.test(account)), ...faxLines];
/** @param {string} account */
const channelOf = (account) => account.split(':')[0];

export async function loadFaxLines() {
  /** @type {{name: string}[]} */
  const lines = await store.link.search('/v1/fax-lines');
  faxLines = lines.map(({ name }) => `fax:${name}`);
}

/** The recipient in the workspace. @param {string} channel @returns {Pick<Draft, 'to' | 'customer' | 'case'>} */
function recipient(channel) {
  const [desk, thread] = [store.desk, selectedThread()];
  const customer = (thread ? thread.context : desk)?.card?.customer;
  const caseRow = !thread && desk ? selectedCase(desk) : null;
  const known = [
    ...(thread ? [thread.row.claimed, thread.row.address] : [desk?.call && remoteNumber(desk.call), caseRow?.number]),
    customer?.fields.email,
    ...(customer?.numbers ?? []),
  ];
  const to = channel === 'email'
    ? known.find((address) => /^[^*]+@/.test(address ?? '')) ?? customer?.fields.email?.match(MASKED)?.[0]
    : known.find((address) => isDiallable(address ?? null));
  return to ? { to, customer: customer?.id, case: thread?.row.case ?? caseRow?.id } : { to: '', ...UNLINKED };
}

/** @param {Draft} draft @param {File[]} files @returns {Promise<string>} The path of its status. */
async function submit(draft, files) {
  const [channel, line] = draft.account.split(':');
  if (channel === 'fax') {
    if (files[0].size > FAX_MB << 20) throw new Error(say('file_too_large', { name: files[0].name, n: FAX_MB }));
    const { id } = await store.link.upload(`/v1/faxes?${new URLSearchParams({ to: draft.to, line })}`, files[0], false);
    return `/v1/faxes/${id}`;
  }
  const attachments = [];
  for (const file of files) attachments.push((await upload('/v1/attachments', file)).id);
  const cc = parseAddresses([draft.cc ?? '']);
  // Without `to`, the server takes the customer's address.
  const to = MASKED.test(draft.to) ? '' : parseAddresses([draft.to]).join();
  const body = channel === 'email'
    ? { ...draft, to, cc: cc.length ? cc : undefined, attachments }
    : { ...draft, cc: undefined, subject: '' };
  const { interaction, seq } = await store.link.write('POST', '/v1/interactions', body, true);
  return `/v1/interactions/${interaction}/messages?after=${seq - 1}&limit=1`;
}

/** Opens the form. An unsent text is resumed with its own recipient. @param {string} [preferred] A channel. */
export async function compose(preferred) {
  const account = senders().find((sender) => channelOf(sender) === preferred) ?? senders()[0];
  /** @returns {Draft} */
  const blank = () => ({ id: newId(), account, cc: '', subject: '', text: '', ...recipient(channelOf(account)) });
  const path = `/v1/agents/${encodeURIComponent(store.desk?.agent ?? '')}/draft`;
  /** @type {Autosave<Draft>} */
  const saved = new Autosave({ type: 'draft', path });
  /** @type {Draft} */
  let draft = saved.value ?? blank();
  const hasInput = () => Boolean(draft.text || draft.subject || draft.cc);
  // The form opens at once, so that no keystroke goes astray. If the agent is faster than the link, both texts are kept.
  let isLoaded = Boolean(saved.value);
  const load = async () => {
    if (isLoaded) return;
    const stored = await store.link.search(path);
    if (isLoaded) return;
    isLoaded = true;
    if (saved.value) recover(path, { text: stored.text, to: [stored.to] });
    else if (stored.text || stored.subject || stored.cc) draft = { ...stored, account: senders().includes(stored.account) ? stored.account : account };
    redraw();
  };
  saved.beforeSave = load;
  attempt(load);
  /** @param {Partial<Draft>} changes */
  const edit = (changes) => saved.edit(draft = { ...draft, ...changes, id: newId() });
  const fields = () => [Fields(draft, edit),
    html`<p class="row">${hasInput() && [Button(say('discard'), () => edit(blank()), { tone: 'link' }), SaveStatus(saved.status)]}</p>`];
  await openForm(say('key_compose'), say('send'), fields, async () => {
    const input = document.getElementById('compose-files');
    await saved.flush();
    const path = await submit(draft, input instanceof HTMLInputElement ? [...input.files ?? []] : []);
    const entry = { path, channel: channelOf(draft.account), to: draft.to, status: 'queued', until: Date.now() + RECEIPT_MS };
    sent = [entry, ...sent].slice(0, SENT_LISTED);
    sessionStorage.setItem('sent', JSON.stringify(sent));
    edit(blank());
  }, { outlivesCall: true });
  await saved.flush();
}

/** @param {Draft} draft @param {(changes: Partial<Draft>) => void} edit */
function Fields(draft, edit) {
  const channel = channelOf(draft.account);
  const [isEmail, isFax] = [channel === 'email', channel === 'fax'];
  /** @param {string} account */
  const switchTo = (account) => edit({ account, ...(channelOf(account) !== channel && recipient(channelOf(account))) });
  return html`
    ${Select('compose-account', say('compose_from'), draft.account, switchTo,
      senders().map((account) => [account, joined(say(`channel_${channelOf(account)}`), account.split(':')[1])]))}
    ${Field('compose-to', say('compose_to'), draft.to, (to) => edit({ to, ...UNLINKED }),
      { inputmode: isEmail ? 'email' : 'tel', required: true, autofocus: true })}
    ${isEmail && Field('compose-cc', say('mail_cc'), draft.cc ?? '', (cc) => edit({ cc }), { inputmode: 'email' })}
    ${isEmail && Field('compose-subject', say('case_subject'), draft.subject, (subject) => edit({ subject }), { maxlength: 250, required: true })}
    ${!isFax && html`
      <label class="field">
        <span>${say('compose_text')}</span>
        <textarea id="compose-text" rows="5" required value=${draft.text} onInput=${withValue((text) => edit({ text }))} />
      </label>`}
    ${(isEmail || isFax) && html`
      <label key=${channel} class="field">
        <span>${say(isFax ? 'fax_document' : 'attach_files')}</span>
        <input id="compose-files" type="file" multiple=${isEmail} required=${isFax} accept=${isFax ? '.pdf,.tif,.tiff' : undefined} />
      </label>`}`;
}

/** Rereads each status that may still change. */
export async function refreshSent() {
  const pending = sent.filter(({ status, until }) => ['queued', 'sending'].includes(status) || (status === 'sent' && Date.now() < until));
  for (const entry of pending) {
    const found = await store.link.search(entry.path).catch((error) => {
      // It was erased, or has passed to another agent.
      if (error instanceof Refused && !error.isTransient) sent = sent.filter((other) => other !== entry);
    });
    const current = entry.channel === 'fax' ? found : found?.[0];
    if (current) Object.assign(entry, { status: current.status ?? current.state, error: current.error });
    if (FAILURES.includes(entry.status)) warn(joined(entry.to, say(`status_${entry.status}`), entry.error));
    sessionStorage.setItem('sent', JSON.stringify(sent));
  }
}

export const SentList = () => sent.length > 0 && html`
  <section id="sent">
    <h2>${say('recently_sent')}</h2>
    <ul class="list">
      ${sent.map(({ path, channel, to, status, error }) => html`
        <li key=${path}>${Lines(to, joined(say(`channel_${channel}`), say(`status_${status}`)), error)}</li>`)}
    </ul>
  </section>`;
