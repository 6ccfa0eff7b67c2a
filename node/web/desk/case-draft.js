// The case and callback drafted during a call. The cluster commits the draft with the outcome, or when the agent
// leaves the call without one.

import { appointment, dayAfter, say } from '../say.js';
import { Appointment } from './appointment.js';
import { selected } from './conversations.js';
import { askTime, choose, openForm } from './dialog.js';
import { attempt, focus, redraw, store } from './store.js';
import { Button, Facts, Field, Icon, Panel, SaveStatus, html } from './ui.js';
/** @import { Case, CaseEdits, CaseKind, Desk, Draft } from './types.js' */

const HOUR_MS = 3_600_000;
const MORNING = '09:00';

/** @param {Case} caseRow */
export const caseName = ({ title, subject }) => [title, subject].filter(Boolean).join(': ');

/** The call's cases, then the customer's others. @param {Desk} desk */
export function openCases({ call, card }) {
  const all = [...(call?.cases ?? []), ...(card?.cases ?? [])];
  return [...new Map(all.map((caseRow) => [caseRow.id, caseRow])).values()];
}

/** @param {Desk} desk @returns {Draft} */
export function draftOf(desk) {
  const draft = selected(desk)?.draft.value ?? (desk.draft?.call === desk.call?.id ? desk.draft : null);
  return { case: draft?.case ?? null, next: draft?.next ?? null };
}

/** @param {Desk} desk @param {Partial<Draft>} changes */
const edit = (desk, changes) => selected(desk)?.draft.edit({ ...draftOf(desk), ...changes });

/** @param {Desk} desk @param {CaseEdits} changes */
const editCase = (desk, changes) => edit(desk, { case: { ...draftOf(desk).case, ...changes } });

/** @param {Desk} desk */
export async function startCase(desk) {
  if (!draftOf(desk).case) {
    /** @type {[string, CaseEdits][]} */
    const choices = desk.case_kinds.map(({ name, title }) => [say('new_case', { kind: title || name }), { kind: name }]);
    for (const caseRow of openCases(desk)) choices.push([caseName(caseRow), { case: caseRow.id }]);
    const chosen = await choose(say('case_title'), choices);
    if (!chosen) return;
    editCase(desk, { fields: {}, ...chosen });
  }
  focus('subject');
}

/** Schedules the next call of a campaign task, or else of the drafted case. @param {Desk} desk */
export async function scheduleCallback(desk) {
  const now = Date.parse(desk.at);
  const tomorrow = `${dayAfter(now, 1)} ${MORNING}`;
  const chosen = await choose(say('again_title'), [
    [say('in_hours', { n: 1 }), new Date(now + HOUR_MS).toISOString()],
    [say('in_hours', { n: 3 }), new Date(now + 3 * HOUR_MS).toISOString()],
    [say('tomorrow', { time: MORNING }), tomorrow],
    [say('in_a_week', { time: MORNING }), `${dayAfter(now, 7)} ${MORNING}`],
    [say('other_time'), 'custom'],
  ]);
  const at = chosen === 'custom' ? await askTime(say('again_title'), tomorrow) : chosen;
  if (!at) return;
  if (desk.tasks.task) edit(desk, { next: { ...draftOf(desk).next, at } });
  else editCase(desk, { call_back: at });
}

/** The existing case that the call is about. @param {Desk} desk */
export function existingCase(desk) {
  const drafted = draftOf(desk).case;
  const id = drafted?.case ?? desk.tasks.task?.case ?? desk.call?.cases[0]?.id;
  return drafted?.kind ? undefined : openCases(desk).find((caseRow) => caseRow.id === id);
}

/** Toggles whether the outcome closes the existing case. @param {Desk} desk */
export const toggleClosing = (desk) =>
  editCase(desk, { case: existingCase(desk)?.id, state: draftOf(desk).case?.state === 'closed' ? null : 'closed' });

/**
 * A link field suggests the customer's products.
 * @param {CaseKind} kind @param {Desk['card'] | undefined} card @param {CaseEdits['fields']} values
 * @param {(fields: CaseEdits['fields']) => unknown} onChange
 */
export function CustomFields(kind, card, values, onChange) {
  const linked = card?.records.flatMap((record) => record.fields.filter(({ link }) => link)) ?? [];
  return kind.fields.map(({ name, title, form, choices = [], link }) => {
    const id = `case-field-${name}`;
    const options = link ? linked.map((field) => [field.link, field.value]) : choices.map((choice) => [choice, choice]);
    return html`
      ${Field(id, title || name, values?.[name] ?? '', (text) => onChange({ ...values, [name]: text || null }),
        form === 'date' ? { type: 'date' } : { list: `${id}-options` })}
      <datalist id="${id}-options">${options.map(([value, text]) => html`<option value=${value}>${text}</option>`)}</datalist>`;
  });
}

/** @typedef {{kinds?: CaseKind[], card?: Desk['card'], onChange?: (changed: Case) => unknown, options?: Parameters<typeof openForm>[4]}} FieldHooks */

/** Sends only the changed fields, since an action may write others meanwhile. @param {Case} caseRow @param {FieldHooks} hooks */
async function editFields(caseRow, { card, onChange, options = { outlivesCall: true } }) {
  const path = `/v1/cases/${caseRow.id}`;
  /** @type {[Case, CaseKind[]]} */
  const [{ fields: before }, kinds] = await Promise.all([store.link.read(path), store.link.read('/v1/cases/kinds')]);
  const kind = kinds.find(({ name }) => name === caseRow.kind);
  /** @type {CaseEdits['fields']} */
  let values = before;
  const inputs = () => kind && CustomFields(kind, card, values, (edited) => {
    values = edited;
    redraw();
  });
  const save = () => store.link.change(path,
    { fields: Object.fromEntries(Object.entries(values ?? {}).filter(([name, text]) => text !== before[name])) });
  const changed = await openForm(caseName(caseRow), say('save'), inputs, save, options);
  if (changed) onChange?.(changed);
}

/** An existing case's fields, and the button that edits them. @param {Case} caseRow @param {FieldHooks} hooks */
export function CaseFields(caseRow, hooks) {
  const titles = new Map(hooks.kinds?.find(({ name }) => name === caseRow.kind)?.fields.map(({ name, title }) => [name, title]));
  return html`
    ${Facts(Object.entries(caseRow.fields ?? {}).map(([name, text]) => [titles.get(name) || name, text]))}
    <p class="row">${Button(say('edit_fields'), () => attempt(() => editFields(caseRow, hooks)), { id: 'edit-fields' })}</p>`;
}

/** Opens the drafted case at once, because an appointment needs one. @param {Desk} desk @returns {Promise<Case>} */
async function openDraftedCase(desk) {
  const opened = await store.link.write('POST', '/v1/cases', { ...draftOf(desk).case, call: desk.call?.id }, false);
  edit(desk, { case: { case: opened.id } });
  return opened;
}

/** @param {Desk} desk */
export function CaseDraft(desk) {
  const { case: drafted, next } = draftOf(desk);
  const existing = existingCase(desk);
  if (!drafted && !next && !existing) return null;
  const kind = desk.case_kinds.find(({ name }) => name === drafted?.kind);
  const title = kind ? say('new_case', { kind: kind.title || kind.name }) : existing && caseName(existing);
  const field = drafted?.case ? 'note' : 'subject';
  const at = next?.at || drafted?.call_back;
  // During the call, `c` is Conference.
  const key = desk.call?.state === 'wrap_up' ? 'c' : undefined;
  return Panel('case-draft', title ?? say('again_title'), html`
    ${drafted && Field('subject', say(`case_${field}`), drafted[field] ?? '',
      (text) => editCase(desk, { [field]: text }), { maxlength: 250 })}
    ${kind && CustomFields(kind, desk.card, drafted?.fields, (fields) => editCase(desk, { fields }))}
    ${existing && CaseFields(existing, { kinds: desk.case_kinds, card: desk.card })}
    ${at && html`<p class="inline">${Icon('calendar-clock')}${say('calls_again', { time: appointment(at) })}</p>`}
    ${(kind || existing) && Appointment(existing, { create: () => openDraftedCase(desk) })}
    <p class="row">
      ${existing && Button(say('key_close_too'), () => toggleClosing(desk), { key, pressed: drafted?.state === 'closed' })}
      ${(drafted || next) && Button(say('discard'), () => edit(desk, { case: null, next: null }))}
    </p>`, SaveStatus(selected(desk)?.draft.status ?? ''));
}
