// The prompt for a customer's key field that is missing or due for confirmation.

import { say } from '../say.js';
import { Autosave } from './autosave.js';
import { selected } from './conversations.js';
import { choose } from './dialog.js';
import { focus, hasFocus, redraw, send } from './store.js';
import { Button, Field, Key, Panel, SaveStatus, html } from './ui.js';
/** @import { Desk, KeyField } from './types.js' */

const INPUT = 'missing-answer';

/** The first keystrokes already fill the field, so the prompt stays while it has the focus. @param {Desk} desk */
function questionOf(desk) {
  const conversation = selected(desk);
  if (!conversation) return null;
  const { question, call } = conversation;
  if (question && (question.answer.isDirty || hasFocus(INPUT))) return question;
  const segmentation = desk.can.includes('key_field') ? desk.card?.standing : null;
  const field = segmentation?.missing?.[0] ?? segmentation?.unconfirmed?.[0];
  if (!field) conversation.question = null;
  else if (field.name !== question?.field.name || field.value !== question.field.value) {
    conversation.question = { field, answer: new Autosave({ type: 'key_field', call: call.id, field: field.name }) };
  }
  return conversation.question;
}

/** @param {KeyField} field @returns {string} */
const wording = ({ name, title, ask, value }) =>
  (typeof value === 'string' ? say('still_right', { what: title || name, value }) : ask || title || name);

/** @param {Desk} desk */
export const needsConfirmation = (desk) => typeof questionOf(desk)?.field.value === 'string';

/** @param {Desk} desk */
export const confirmField = (desk) => send({ type: 'confirm', call: desk.call?.id, field: questionOf(desk)?.field.name });

/** @param {Autosave<{value: string}>} answer @param {string} value */
function saveChoice(answer, value) {
  answer.edit({ value });
  answer.flush();
}

/** @param {Desk} desk */
export async function answerField(desk) {
  const question = questionOf(desk);
  if (!question?.field.choices?.length) return focus(INPUT);
  const value = await choose(wording(question.field), question.field.choices.map((choice) => [choice, choice]));
  if (value) saveChoice(question.answer, value);
}

/** @param {Desk} desk */
export function KeyFieldQuestion(desk) {
  const question = questionOf(desk);
  if (!question) return null;
  const { field, answer } = question;
  // An edit of a masked value would be stored with its asterisks.
  const editable = field.value?.includes('****') ? '' : field.value ?? '';
  return Panel('missing', say('key_missing'), html`
    ${field.choices?.length
      ? html`<p>${wording(field)}</p>`
      : Field(INPUT, wording(field), answer.value?.value ?? editable, (value) => answer.edit({ value }),
        { maxlength: 500, onBlur: redraw })}
    <p class="row">
      ${needsConfirmation(desk) && Button(say('key_confirm'), () => confirmField(desk), { key: 'j', icon: 'check' })}
      ${field.choices?.map((value) => Button(value, () => saveChoice(answer, value)))}
    </p>`, [SaveStatus(answer.status), Key('e')]);
}
