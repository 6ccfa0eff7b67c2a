// The agent's cases between calls, most urgent first.

import { appointment, moment, say } from '../say.js';
import { Appointment } from './appointment.js';
import { CaseFields, caseName } from './case-draft.js';
import { confirm } from './dialog.js';
import { attempt, inform, redraw, send, store } from './store.js';
import { Button, Empty, Key, Lines, Panel, SearchBox, digit, html, joined, submitting } from './ui.js';
/** @import { Case, CaseKind, Desk } from './types.js' */

const LISTED_MAX = 50;

/** All of the agent's cases; null while only the due ones are shown. @type {Case[] | null} */
let all = null;
let selectedId = '';
/** The selected case with its notes, which lists omit. @type {Case | null} */
let loaded = null;
/** The case types, which the desk includes only during a call. @type {CaseKind[]} */
let kinds = [];
/** The id and version last requested. */
let requested = '';
/** The case closed last, which a slightly older list may still contain. @type {Case | null} */
let closed = null;
/** Unsent notes, by case. @type {Map<string, string>} */
const notes = new Map();

/** @param {Case} caseRow */
const nextDeadline = (caseRow) => [caseRow.call_back_at, caseRow.step_due_at, caseRow.due_at].filter((at) => at !== null).sort().at(0);

/** @param {Desk} desk */
function listed(desk) {
  const cases = (all ?? desk.cases).filter(({ id, version }) => id !== closed?.id || version > closed.version);
  // The selection stays when a change has met its deadline.
  if (loaded?.id === selectedId && !cases.some(({ id }) => id === selectedId)) cases.push(loaded);
  /** @param {Case} caseRow */
  const urgency = (caseRow) => Date.parse(nextDeadline(caseRow) ?? '') || Number.MAX_SAFE_INTEGER;
  return cases.sort((a, b) => urgency(a) - urgency(b));
}

/** The selected case, or else the most urgent. @param {Desk} desk */
export function selectedCase(desk) {
  const cases = desk.call ? [] : listed(desk);
  const caseRow = cases.find(({ id }) => id === selectedId) ?? cases.at(0);
  return caseRow && loaded?.id === caseRow.id && loaded.version >= caseRow.version ? loaded : caseRow;
}

/** Loads the selected case's notes and field titles. A failure is retried with the next desk. @param {Desk} desk */
export async function syncCases(desk) {
  const caseRow = selectedCase(desk);
  const key = `${caseRow?.id} ${caseRow?.version}`;
  if (!caseRow || caseRow === loaded || requested === key) return;
  requested = key;
  const found = await Promise.all([store.link.read(`/v1/cases/${caseRow.id}`), store.link.read('/v1/cases/kinds')]).catch(() => [null, kinds]);
  if (requested === key) [loaded, kinds, requested] = [found[0], found[1], ''];
  redraw();
}

/** @param {Desk} desk @param {number} index */
export function selectCase(desk, index) {
  selectedId = listed(desk)[index]?.id ?? selectedId;
  syncCases(desk);
  redraw();
}

async function loadAll() {
  all = (await store.link.search(`/v1/cases?mine=true&limit=${LISTED_MAX}`)).cases;
}

export const toggleAllCases = () => attempt(async () => (all ? (all = null) : loadAll()));

/** @param {Case} caseRow @param {object} changes */
const update = ({ id }, changes) => attempt(async () => {
  loaded = await store.link.change(`/v1/cases/${id}`, changes);
  selectedId = id;
  // The change itself has succeeded.
  if (all) await loadAll().catch(() => {});
});

/** @param {Desk} desk */
export const callCase = (desk) => send({ type: 'case_call', case: selectedCase(desk)?.id });

/** @param {Desk} desk */
export async function advanceCase(desk) {
  const caseRow = selectedCase(desk);
  if (caseRow && (await update(caseRow, { step: '', version: caseRow.version }))) inform(say('at_step', { step: loaded?.step }));
}

/** @param {Desk} desk */
export async function closeCase(desk) {
  const caseRow = selectedCase(desk);
  if (!caseRow || !(await confirm(caseName(caseRow), say('key_close'))) || !(await update(caseRow, { state: 'closed' }))) return;
  [closed, loaded, selectedId] = [loaded, null, ''];
  inform(say('case_closed', { name: caseName(caseRow) }));
}

/** @param {Case} caseRow */
async function addNote(caseRow) {
  const text = notes.get(caseRow.id);
  if (text?.trim() && (await update(caseRow, { note: text.trim() })) && notes.get(caseRow.id) === text) notes.delete(caseRow.id);
  redraw();
}

/** @param {Desk} desk @param {Case} caseRow @param {number} index */
function Row(desk, caseRow, index) {
  const due = nextDeadline(caseRow);
  const task = due === caseRow.call_back_at ? say('call_back') : caseRow.step;
  return html`
    <button key=${caseRow.id} class="item" aria-current=${caseRow.id === selectedCase(desk)?.id}
      onClick=${() => selectCase(desk, index)}>
      ${Lines(caseName(caseRow), joined(caseRow.name ?? caseRow.number, task, appointment(due)))}
      ${(caseRow.overdue || (due && due < desk.at)) && html`<span class="chip error">${say('overdue')}</span>`}
      ${Key(digit(index))}
    </button>`;
}

/** @param {Desk} desk */
export function CaseList(desk) {
  const rows = listed(desk).map((caseRow, index) => Row(desk, caseRow, index));
  const toggle = Button(say(all ? 'only_due' : 'key_all_cases'), toggleAllCases, { key: 'v', tone: 'link' });
  const body = rows.length ? html`<div>${rows}</div>` : Empty('clipboard-list', say('no_cases'));
  return Panel('cases', say(all ? 'all_cases' : 'due_cases'), body, toggle);
}

/** @param {Desk} desk @param {unknown} buttons */
export function CaseDetails(desk, buttons) {
  const caseRow = selectedCase(desk);
  if (!caseRow) return null;
  // Another case may become the most urgent while the agent types.
  const onFocus = () => (selectedId = caseRow.id);
  /** @param {Case} changed */
  const onChange = (changed) => ([loaded, selectedId] = [changed, changed.id]);
  return Panel('case-details', caseName(caseRow), html`
    <p class="row">${buttons}</p>
    ${CaseFields(caseRow, { kinds, onChange })}
    ${Appointment(caseRow, { onChange })}
    <form class="inline" onSubmit=${submitting(() => addNote(caseRow))}>
      ${SearchBox('case-note', say('case_note'), notes.get(caseRow.id) ?? '', (text) => notes.set(caseRow.id, text),
        { maxlength: 500, onFocus })}
      <button>${say('add')}</button>
    </form>
    <ul class="list">
      ${caseRow.notes?.slice(-5).reverse().map(({ at, by, text }) => html`<li>${Lines(text, joined(by, moment(at)))}</li>`)}
    </ul>`);
}
