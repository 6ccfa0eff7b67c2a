// Beside a conversation: the customer, and the note, case, transfer and outcome.

import { newId } from '../link.js';
import { clock, say } from '../say.js';
import { Appointment } from './appointment.js';
import { CaseFields, CustomFields, caseName } from './case-draft.js';
import { compose, senders } from './compose.js';
import { choose, openForm } from './dialog.js';
import { CRM_WINDOW, CustomerPanels } from './screen-pop.js';
import { ThreadScript } from './script.js';
import { focus, redraw, store } from './store.js';
import { addLabel, closeThread, mention, transfer } from './thread-actions.js';
import { openTab } from './tools.js';
import { Avatar, Button, Field, Icon, IconButton, Panel, Select, html, joined, submitting, withValue } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Case, CaseKind, Desk } from './types.js' */

/** @param {Thread} thread */
async function linkCase(thread) {
  /** @type {[string, CaseKind | Case][]} */
  const choices = thread.context?.case_kinds.map((kind) => [say('new_case', { kind: kind.title || kind.name }), kind]) ?? [];
  for (const caseRow of thread.context?.card?.cases ?? []) choices.push([caseName(caseRow), caseRow]);
  const chosen = await choose(say('case_title'), choices, { owner: thread });
  const linked = chosen && ('id' in chosen ? chosen : await createCase(thread, chosen));
  if (linked) await thread.command('link', { case: linked.id });
}

/** @param {Thread} thread @param {CaseKind} kind @returns {Promise<Case | null>} */
function createCase(thread, kind) {
  const { subject, customer, client } = thread.row;
  const values = { kind: kind.name, subject, customer, client, fields: {} };
  let command = newId();
  /** @param {Partial<typeof values>} changes */
  const edit = (changes) => {
    Object.assign(values, changes);
    command = newId();
    redraw();
  };
  const fields = () => [
    Field('subject', say('case_subject'), values.subject, (subject) => edit({ subject }), { maxlength: 250, autofocus: true }),
    CustomFields(kind, thread.context?.card, values.fields, (fields) => edit({ fields })),
  ];
  const submit = () => store.link.write('POST', '/v1/cases', { command, ...values }, true);
  return openForm(say('new_case', { kind: kind.title || kind.name }), say('add'), fields, submit, { owner: thread });
}

/** @param {Thread} thread */
function WrapUp(thread) {
  const { local, context } = thread;
  const outcomes = context?.outcomes ?? [];
  // A colleague's handover note may be far below the top of a long e-mail.
  const handover = thread.chronological.filter(({ sender, author }) => sender === 'note' && author !== store.desk?.agent).at(-1);
  return Panel('thread-wrap-up', say('work'), html`
    ${handover && html`<p id="handover" class="callout note small prose">${joined(handover.author_name ?? handover.author, handover.text.slice(0, 500))}</p>`}
    <textarea id="thread-note" rows="2" maxlength="500" aria-label=${say('internal_note')} placeholder=${say('internal_note')}
      value=${local.note} onInput=${withValue((note) => thread.remember({ note }))} />
    <p class="row">
      ${Button(say('add_note'), () => [thread.sendNote(), focus('thread-note')], { id: 'thread-add-note' })}
      ${IconButton('at-sign', say('mention'), () => mention(thread), 'thread-mention')}
      ${Button(say('key_case'), () => linkCase(thread), { id: 'thread-case' })}
      ${Button(say('key_transfer'), () => transfer(thread), { id: 'thread-transfer' })}
    </p>
    ${context?.case && html`<p class="inline">${Icon('clipboard-list')}${caseName(context.case)}</p>`}
    ${context?.case && CaseFields(context.case,
      { kinds: context.case_kinds, card: context.card, onChange: (changed) => (context.case = changed), options: { owner: thread } })}
    ${context?.case && Appointment(context.case, { onChange: (changed) => (context.case = changed), options: { owner: thread } })}
    <form class="stack" onSubmit=${submitting(() => closeThread(thread))}>
      ${outcomes.length > 0 && Select('thread-outcome', say('outcome'), local.outcome, (outcome) => thread.remember({ outcome }),
        ['', ...outcomes].map((path) => [path, path.replaceAll('/', ' / ')]), { required: context?.outcome_required })}
      <p><button id="thread-close" class="main">${Icon('check')}${say('close_thread')}</button></p>
    </form>`);
}

/** @param {Thread} thread */
function Identity(thread) {
  const { row, context, name } = thread;
  const isChat = row.channel === 'chat';
  const claim = joined(isChat && row.name, row.claimed);
  const canEmail = row.claimed?.includes('@') && senders().some((account) => account.startsWith('email:'));
  return html`
    <section id="card" class="panel">
      <div class="identity">
        ${Avatar(name)}<div><h1>${name}</h1><p class="dim">${!isChat && row.address !== name && row.address}</p></div>
      </div>
      ${claim && html`<p id="claim" class="callout note">${Icon('triangle-alert')}${say('unverified', { claim })}</p>`}
      <p class="row">
        ${context?.client && html`<strong class="chip client">${context.client.title || context.client.name}</strong>`}
        ${row.tier && html`<span class="chip note">${Icon('star')}${row.tier}</span>`}
        <span class="chip plain">${say('in_queue', { name: row.queue })}</span>
        <span class="chip plain">${say('waited', { time: clock(row.wait_ms) })}</span>
      </p>
      <p id="thread-labels" class="row">
        ${row.labels.map((label) => html`
          <span key=${label} class="chip file">
            ${label}${IconButton('x', say('remove_label', { label }), () => thread.command('label', { remove: [label] }))}
          </span>`)}
      </p>
      ${!thread.isOffered && html`
        <p class="row links">
          ${Button(say('key_add_label'), () => addLabel(thread), { id: 'thread-label', tone: 'link' })}
          ${Button(say('key_find'), () => openTab('customers', 'customer-search'), { id: 'thread-find', tone: 'link' })}
          ${canEmail && Button(say('reply_by_email'), () => compose('email'), { tone: 'link' })}
          ${context?.pop && html`<a href=${context.pop} target=${CRM_WINDOW}>${say('open_customer')} ${Icon('external-link')}</a>`}
        </p>`}
    </section>`;
}

/** @param {Desk} desk @param {Thread} thread */
export const ThreadDetails = (desk, thread) => [
  Identity(thread),
  ThreadScript(thread),
  !thread.isOffered && WrapUp(thread),
  thread.context && CustomerPanels({ ...desk, call: null, card: thread.context.card, agent_names: thread.context.agent_names }, thread),
];
