// The required customer fields that prolong wrap-up. They are not autosaved, since the first keystroke would end it.

import { say } from '../say.js';
import { choose } from './dialog.js';
import { attempt, store } from './store.js';
import { Button, Field, Panel, Select, html, submitting } from './ui.js';
/** @import { Desk } from './types.js' */

const SKIP_REASONS = ['refused', 'unknown', 'disconnected', 'not_applicable'];

/** The unsaved values of one call. @type {{call: string, values: Map<string, string>}} */
let typed = { call: '', values: new Map() };

/** @param {Desk} desk */
export const missingFields = (desk) => desk.wrap_up?.missing_fields ?? [];

/** @param {typeof typed} input */
const save = ({ call, values }) => attempt(async () => {
  for (const [field, value] of values) {
    if (value.trim()) await store.link.command({ type: 'key_field', call, field, value });
    values.delete(field);
  }
});

/** Saves what was typed, and skips the rest. @param {string} agent @param {typeof typed} input */
async function skip(agent, input) {
  const reason = await choose(say('skip_title'), SKIP_REASONS.map((code) => [say(`skip_${code}`), code]));
  if (!reason || !(await save(input))) return;
  const path = `/v1/agents/${encodeURIComponent(agent)}/skip-fields`;
  await attempt(() => store.link.write('POST', path, { reason, call: input.call }, true));
}

/** @param {Desk} desk */
export function RequiredFields(desk) {
  const missing = missingFields(desk);
  if (!desk.wrap_up || !missing.length) return null;
  if (typed.call !== desk.wrap_up.call) typed = { call: desk.wrap_up.call, values: new Map() };
  const inputs = missing.map(({ name, title, choices, editable }) => {
    const [id, value] = [`required-${name}`, typed.values.get(name) ?? ''];
    /** @param {string} text */
    const onInput = (text) => typed.values.set(name, text);
    return choices.length
      ? Select(id, title, value, onInput, ['', ...choices].map((choice) => [choice, choice]), { disabled: !editable })
      : Field(id, title, value, onInput, { class: '', disabled: !editable });
  });
  const isEditable = missing.some(({ editable }) => editable);
  return Panel('required-fields', say('required_fields'), html`
    <form class="stack" onSubmit=${submitting(() => save(typed))}>
      ${inputs}
      <p class="row">
        ${isEditable ? html`<button id="save-fields" class="main">${say('save')}</button>` : say('required_no_customer')}
        ${Button(say('skip_fields'), () => skip(desk.agent, typed), { id: 'skip-fields' })}
      </p>
    </form>`);
}
