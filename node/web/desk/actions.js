// The table of actions, which drives the buttons, the keyboard shortcuts and their help.

import { say } from '../say.js';
import { draftOf, existingCase, scheduleCallback, startCase, toggleClosing } from './case-draft.js';
import { advanceCase, callCase, closeCase, selectedCase, toggleAllCases } from './cases.js';
import { compose, senders } from './compose.js';
import { choose, confirm, openDialog } from './dialog.js';
import { pickDestination } from './directory.js';
import { accept, inbox, offeredThread, selectNextThread, selectedThread, threads } from './inbox.js';
import { answerField, confirmField, needsConfirmation } from './key-field.js';
import { pickLead, startLead } from './leads.js';
import { dismissMessages, unreadMessages } from './notifications.js';
import { openKeypad } from './phone-panel.js';
import { recordOffer, toggleRecords } from './screen-pop.js';
import { keyName } from './shortcuts.js';
import * as phone from './softphone.js';
import { stageOf } from './stage.js';
import { focus, inform, send } from './store.js';
import { addLabel, assign, canPark, closeThread, snooze } from './thread-actions.js';
import { openTab } from './tools.js';
import { Button, html } from './ui.js';
import { browseWaiting } from './waiting.js';
import { finish } from './wrap-up.js';
/** @import { Thread } from './thread.js' */
/** @import { Action, Desk, Stage } from './types.js' */

/** @type {Stage[]} */
const IDLE = ['ready', 'paused', 'no_phone'];
/** @type {Stage[]} */
const ALERTING = ['ringing', 'preview', 'dialling'];
/** @type {Stage[]} */
const TALKING = ['talking', 'held'];
/** @type {Stage[]} */
const CONNECTED = [...TALKING, 'consulting'];
/** @type {Stage[]} */
export const ANSWERED = [...CONNECTED, 'wrap_up'];
/** @type {Stage[]} */
const ALWAYS = [...IDLE, ...ALERTING, ...ANSWERED, 'signed_out'];

/** @param {string} type @returns {Pick<Action, 'needs' | 'run'>} */
const callCommand = (type, fields = {}) => ({ needs: type, run: ({ call }) => send({ type, call: call?.id, ...fields }) });
/** @param {string} type @returns {Pick<Action, 'needs' | 'run'>} */
const agentCommand = (type, fields = {}) => ({ needs: type, run: ({ agent }) => send({ type, agent, ...fields }) });

/** @type {Pick<Action, 'when' | 'run'>} */
const ANSWER = {
  when: ({ can }) => phone.softphone.call || can.includes('answer'),
  run: ({ call }) => phone.answer() || send({ type: 'answer', call: call?.id }),
};

/** Ends a call by command, or else at the softphone. @param {string} type @returns {Action['run']} */
const release = (type) => async (desk) => {
  const local = phone.softphone.call;
  const isDone = !phone.untrackedCall(desk) && (await send({ type, call: desk.call?.id }));
  if (!isDone && phone.softphone.call === local) phone.hangUp();
};

/** False for a consulted colleague, who is not talking to the customer. @param {Desk} desk */
export const servesCustomer = ({ call }) => !call?.consult?.incoming;

/** @type {Action[]} */
const CALL_CONTROLS = [
  { name: 'answer', key: ' ', icon: 'phone', tone: 'go', stages: ['ringing'], ...ANSWER },
  { name: 'dial_now', key: ' ', icon: 'phone', tone: 'go', stages: ['preview'], ...callCommand('answer') },
  { name: 'skip', key: 'x', icon: 'x', stages: ['preview'], ...callCommand('call_hangup') },
  { name: 'decline', key: 'd', icon: 'phone-off', stages: ['ringing'],
    when: (desk) => desk.can.includes('decline') || phone.untrackedCall(desk), run: release('decline') },
  { name: 'mute', key: 'm', icon: 'mic', stages: [...CONNECTED, 'dialling'],
    when: () => phone.isConnected() && !phone.isMuted(), run: phone.toggleMute },
  { name: 'unmute', key: 'm', icon: 'mic-off', tone: 'active', stages: ALWAYS, when: phone.isMuted, run: phone.toggleMute },
  { name: 'hold', key: 'h', icon: 'pause', stages: ['talking'], ...callCommand('hold') },
  { name: 'resume', key: 'h', icon: 'play', tone: 'active', stages: ['held'], ...callCommand('resume') },
  { name: 'transfer', key: 't', icon: 'phone-forwarded', stages: TALKING, needs: 'call_transfer',
    run: (desk) => pickDestination(desk, 'transfer') },
  { name: 'consult', key: 'a', icon: 'messages-square', stages: TALKING, needs: 'call_transfer',
    run: (desk) => pickDestination(desk, 'consult') },
  { name: 'conference', key: 'c', icon: 'user-plus', stages: ['talking'], needs: 'call_join', when: servesCustomer,
    run: (desk) => pickDestination(desk, 'conference') },
  { name: 'complete', key: 't', icon: 'phone-forwarded', tone: 'main', stages: ['consulting'],
    ...callCommand('call_complete') },
  { name: 'merge', key: 'c', icon: 'merge', stages: ['consulting'], ...callCommand('call_join') },
  { name: 'reconnect', key: 'b', icon: 'undo-2', stages: ['consulting'], ...callCommand('call_reconnect') },
  { name: 'keypad', key: '#', icon: 'grip', stages: ['talking', 'consulting', 'dialling'], when: phone.isConnected,
    run: openKeypad },
  { name: 'secret', key: 'd', icon: 'lock', stages: ['talking'], needs: 'call_secret', run: captureDtmf },
  { name: 'record', key: '*', icon: 'circle-dot', stages: ['talking'], when: ({ call }) => call?.recording !== 'on',
    ...callCommand('call_record', { on: true }) },
  { name: 'record_pause', key: '*', icon: 'circle-dot', stages: ['talking'], when: ({ call }) => call?.recording === 'on',
    ...callCommand('call_record', { on: false }) },
  { name: 'hang_up', key: 'x', icon: 'phone-off', tone: 'stop', stages: [...TALKING, 'ringing', 'dialling'],
    when: (desk) => desk.can.includes('call_hangup') || phone.untrackedCall(desk)?.isAnswered, run: release('call_hangup') },
  { name: 'done', key: 'r', icon: 'check', tone: 'main', stages: ['wrap_up'], needs: 'wrap_up_done', run: finish },
  { name: 'more_time', key: '+', icon: 'timer', stages: ['wrap_up'], ...agentCommand('wrap_up_more', { ms: 60_000 }) },
  { name: 'dial', key: 'd', icon: 'grip', stages: [...IDLE, 'wrap_up'], needs: 'call_dial',
    run: (desk) => pickDestination(desk, 'dial', desk.call ? desk.last_caller?.number : '') },
  { name: 'dial_last', key: 'l', icon: 'rotate-ccw', stages: IDLE, needs: 'call_dial', when: (desk) => desk.last_caller,
    run: (desk) => pickDestination(desk, 'dial', desk.last_caller?.number) },
  { name: 'next', key: 'g', icon: 'megaphone', stages: ['ready', 'wrap_up'], ...agentCommand('task_next', { preview: true }) },
];

/** @type {Action[]} */
const STATE_CONTROLS = [
  { name: 'sign_in', key: 'i', tone: 'go', stages: ['signed_out'], ...agentCommand('agent_sign_in') },
  { name: 'ready', key: 'r', tone: 'go', stages: ['paused'], ...agentCommand('agent_ready') },
  { name: 'no_pause', key: 'r', stages: CONNECTED, ...agentCommand('agent_ready') },
  { name: 'pause', key: 'p', stages: ALWAYS, needs: 'agent_pause', run: goNotReady,
    when: ({ can, pauses }) => pauses.length > 1 || !can.includes('agent_ready') },
  { name: 'sign_out', key: 'o', stages: IDLE, needs: 'agent_sign_out', run: signOut },
];

/** @type {Action[]} */
const WORK = [
  { name: 'case', key: 'k', icon: 'clipboard-list', stages: ANSWERED, needs: 'end_talk', run: startCase },
  { name: 'lead', key: 'i', icon: 'trending-up', stages: ANSWERED, needs: 'lead', run: startLead },
  { name: 'again', key: 'l', icon: 'calendar-clock', stages: ANSWERED, needs: 'end_talk',
    when: (desk) => desk.tasks.task || draftOf(desk).case, run: scheduleCallback },
  { name: 'dnc', key: 's', icon: 'ban', stages: ANSWERED, needs: 'opt_out', run: addToDnc },
  { name: 'call_back', key: 'b', icon: 'phone', stages: IDLE, needs: 'case_call', when: selectedCase, run: callCase },
  { name: 'step', key: 's', stages: IDLE, when: (desk) => selectedCase(desk)?.step, run: advanceCase },
  { name: 'close', key: 'c', icon: 'check', stages: IDLE, when: selectedCase, run: closeCase },
];

/** @type {Action[]} */
const HELP = [{ name: 'help', key: '!', icon: 'hand', stages: ALWAYS, needs: 'help', run: requestHelp }];

/** @type {Action[]} */
const COMPOSE = [
  { name: 'compose', key: 'N', icon: 'square-pen', stages: ALWAYS, when: () => senders().length, run: () => compose() },
  { name: 'waiting', key: 'W', icon: 'hand', stages: ALWAYS, when: ({ state }) => inbox.can_pick && state !== 'signed_out',
    run: browseWaiting },
];

/** Shortcuts for controls that the panels draw themselves. @type {Action[]} */
const SHORTCUTS = [
  { name: 'note', key: 'n', stages: ALWAYS, when: (desk) => desk.call || selectedCase(desk),
    run: ({ call }) => focus(call ? 'note' : 'case-note') },
  { name: 'taken', key: 'y', stages: ANSWERED, needs: 'offer', when: servesCustomer,
    run: (desk) => recordOffer(desk, 'taken') },
  { name: 'declined', key: 'u', stages: ANSWERED, needs: 'offer', when: servesCustomer,
    run: (desk) => recordOffer(desk, 'declined') },
  { name: 'missing', key: 'e', stages: ANSWERED, needs: 'key_field', when: servesCustomer, run: answerField },
  { name: 'confirm', key: 'j', stages: ANSWERED, needs: 'confirm',
    when: (desk) => servesCustomer(desk) && needsConfirmation(desk), run: confirmField },
  { name: 'close_too', key: 'c', stages: ['wrap_up'], needs: 'end_talk', when: existingCase, run: toggleClosing },
  { name: 'records', key: 'v', stages: ALWAYS, when: ({ card }) => card?.records.length, run: toggleRecords },
  { name: 'call_lead', key: 'k', stages: IDLE, needs: 'lead_call', run: pickLead },
  { name: 'all_cases', key: 'v', stages: IDLE, run: toggleAllCases },
];

/**
 * A shortcut for the accepted conversation in the workspace.
 * @param {(thread: Thread, desk: Desk) => unknown} run @param {(thread: Thread) => boolean} [applies]
 * @returns {Pick<Action, 'stages' | 'when' | 'run'>}
 */
function onThread(run, applies = () => true) {
  const current = () => [selectedThread()].find((thread) => thread && !thread.isOffered && applies(thread));
  return { stages: ALWAYS, when: current, run: (desk) => run(/** @type {Thread} */ (current()), desk) };
}

/** Shortcuts that also apply while a digital conversation is in the workspace. @type {Action[]} */
const NAVIGATION = [
  { name: 'accept', key: 'A', stages: ALWAYS, when: () => offeredThread(), run: () => accept(offeredThread()) },
  { name: 'reply', key: 'R', stages: ALWAYS, when: () => selectedThread()?.acceptsReply, run: () => focus('reply') },
  { name: 'close_thread', key: 'C', ...onThread((thread) => closeThread(thread)) },
  { name: 'snooze', key: 'Z', ...onThread((thread, desk) => snooze(desk, thread), (thread) => canPark(thread)) },
  { name: 'assign', key: 'G', ...onThread((thread) => assign(thread), (thread) => canPark(thread)) },
  { name: 'add_label', key: 'L', ...onThread((thread) => addLabel(thread)) },
  { name: 'next_thread', key: ']', stages: ALWAYS, when: () => threads.size, run: () => selectNextThread() },
  { name: 'dismiss', key: 'm', stages: ALWAYS, when: (desk) => !phone.isConnected() && unreadMessages(desk).length,
    run: dismissMessages },
  { name: 'find', key: '/', stages: ALWAYS, run: () => openTab('customers', 'customer-search') },
  { name: 'faq', key: 'f', stages: ALWAYS, run: () => openTab('faq', 'question') },
  { name: 'history', key: 'H', stages: ALWAYS, run: () => openTab('history', 'history-search') },
  { name: 'voicemail', key: 'V', stages: ALWAYS, run: () => openTab('voicemail', 'tool') },
  { name: 'shortcuts', key: '?', stages: ALWAYS, run: showShortcuts },
];

const AREAS = { call: CALL_CONTROLS, state: STATE_CONTROLS, work: WORK, help: HELP, compose: COMPOSE };
const ALL = [...Object.values(AREAS).flat(), ...SHORTCUTS, ...NAVIGATION];
const BESIDE_THREAD = ALL.filter((action) => !WORK.includes(action) && !SHORTCUTS.includes(action));
/** @type {Set<Action>} */
const running = new Set();

/** @param {Desk} desk @param {Action[]} actions */
export function available(desk, actions = selectedThread() ? BESIDE_THREAD : ALL) {
  const stage = stageOf(desk);
  return actions.filter(({ stages, needs, when }) =>
    stages.includes(stage) && (!needs || desk.can.includes(needs)) && (!when || when(desk)));
}

/** Ignores a repetition while the action is running. @param {Desk} desk @param {Action} action */
export async function perform(desk, action) {
  if (running.has(action)) return;
  running.add(action);
  try {
    await action.run(desk);
  } finally {
    running.delete(action);
  }
}

/** @param {Desk} desk @param {keyof typeof AREAS} area */
export const Buttons = (desk, area) => available(desk, AREAS[area]).map((action) =>
  Button(say(`key_${action.name}`), () => perform(desk, action), { ...action, id: `do-${action.name}` }));

/** @param {Desk} desk @returns {Promise<unknown>} */
export function showShortcuts(desk) {
  return openDialog(say('key_shortcuts'), () => html`
    <dl class="shortcuts">
      ${available(desk).map(({ name, key }) => html`<dt><kbd>${keyName(key)}</kbd></dt><dd>${say(`key_${name}`)}</dd>`)}
    </dl>
    <p class="dim small">${say('shortcuts_help')}</p>`);
}

/** @param {string} label @returns {Promise<boolean | null>} */
export const confirmSignOut = async (label) => !threads.size || confirm(say('sign_out_open', { n: threads.size }), label);

/** @param {Desk} desk */
async function signOut({ agent }) {
  if (await confirmSignOut(say('key_sign_out'))) await send({ type: 'agent_sign_out', agent });
}

/** @param {Desk} desk */
async function goNotReady({ agent, pauses }) {
  const options = { outlivesCall: true };
  const reason = pauses.length ? await choose(say('pause_title'), pauses.map((label) => [label, label]), options) : '';
  if (reason !== null) await send({ type: 'agent_pause', agent, reason });
}

/** @param {Desk} desk */
async function captureDtmf({ call, secrets }) {
  const secret = secrets.length > 1
    ? await choose(say('secret_title'), secrets.map(({ name, title }) => [title, name]))
    : undefined;
  if (secret !== null) await send({ type: 'call_secret', call: call?.id, secret });
}

/** @param {Desk} desk */
async function addToDnc({ call }) {
  if (!(await confirm(say('dnc_title'), say('key_dnc')))) return;
  if (await send({ type: 'opt_out', call: call?.id })) inform(say('dnc_added'));
}

/** @param {Desk} desk */
async function requestHelp({ agent }) {
  if (await send({ type: 'help', agent })) inform(say('help_called'));
}
