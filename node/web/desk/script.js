// The agent script, whose answers are stored with the call or conversation.

import { say } from '../say.js';
import { selected } from './conversations.js';
import { focus, redraw, send } from './store.js';
import { Button, Panel, digit, html } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { AgentScript, Desk } from './types.js' */

/** The limit of the `script` command. */
const ANSWERS_MAX = 30;

/** Keeps the commands in order. @type {Promise<unknown>} */
let queue = Promise.resolve();

/** @param {Desk} desk */
function answersOf(desk) {
  const name = desk.script?.name ?? '';
  return selected(desk)?.answers.get(name) ?? desk.call?.scripts.find(({ script }) => script === name)?.answers ?? [];
}

/** @param {AgentScript} script @param {string[]} answers */
const stepAfter = ({ steps }, answers) => answers.reduce((step, answer) => {
  const choice = step?.choices.find(({ label }) => label === answer);
  return steps.find(({ id }) => id === choice?.go) ?? step;
}, steps.at(0));

/** @param {Desk} desk @param {number} index */
export function selectAnswer(desk, index) {
  const { call, script } = desk;
  const choice = script && stepAfter(script, answersOf(desk))?.choices[index];
  if (!call || !choice || call.consult?.incoming) return;
  const answers = [...answersOf(desk), choice.label];
  selected(desk)?.answers.set(script.name, answers);
  const command = { type: 'script', call: call.id, script: script.name, answers: answers.slice(0, ANSWERS_MAX) };
  queue = queue.then(() => send(command));
  redraw();
}

/** @param {Thread} thread @param {number} index */
export function selectThreadAnswer(thread, index) {
  const { context } = thread;
  const choice = context?.script && stepAfter(context.script, context.script_answers)?.choices[index];
  if (choice && !thread.isOffered) saveAnswers(thread, [...context.script_answers, choice.label]);
}

/** @param {Thread} thread @param {string[]} answers */
function saveAnswers(thread, answers) {
  const { context } = thread;
  if (!context?.script) return;
  context.script_answers = answers;
  const fields = { script: context.script.name, answers: answers.slice(0, ANSWERS_MAX) };
  queue = queue.then(() => thread.command('script', fields));
  redraw();
}

/**
 * @param {AgentScript} script @param {string[]} answers @param {(index: number) => unknown} select
 * @param {(text: string) => unknown} [controls]
 */
function ScriptPanel(script, answers, select, controls) {
  const step = stepAfter(script, answers);
  return step && Panel('script', script.name, html`
    <blockquote class="prose">${step.say}</blockquote>
    <p class="row">${step.choices.map(({ label }, index) => Button(label, () => select(index), { key: digit(index) }))}</p>
    ${controls?.(step.say)}`);
}

/** @param {Desk} desk */
export const Script = (desk) => desk.script && ScriptPanel(desk.script, answersOf(desk), (index) => selectAnswer(desk, index));

/** @param {Thread} thread */
export function ThreadScript(thread) {
  if (!thread.context?.script || thread.isOffered) return null;
  const { script, script_answers: answers } = thread.context;
  /** @param {string} text */
  const insert = (text) => {
    thread.edit({ text: [thread.reply.text, text].filter(Boolean).join('\n') });
    focus('reply');
  };
  return ScriptPanel(script, answers, (index) => selectThreadAnswer(thread, index), (text) => html`
    <p class="row links">
      ${thread.acceptsReply && Button(say('script_insert'), () => insert(text), { id: 'script-insert', tone: 'link' })}
      ${answers.length > 0 && Button(say('back'), () => saveAnswers(thread, answers.slice(0, -1)), { id: 'script-back', tone: 'link' })}
    </p>`);
}
