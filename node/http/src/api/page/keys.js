// The keys of the desk: when each makes sense, and the command that it gives.

import { closePicked, nextStep, pickedCase, showAll } from './cases.js';
import { ask, byId } from './dom.js';
import { beginLead, chooseLead } from './lead.js';
import { answerMissing, confirmed, mayConfirm } from './missing.js';
import { pressKeys, talksHere } from './phone.js';
import { say } from './say.js';
import { beginCase, callAgain, closeCase, mayCallAgain, mayClose } from './talk.js';

/** The agent's present work, in one word. The keys depend on it. */
export function stageOf({ call, wrap_up: wrapUp, state, can }) {
  if (call && call.state !== 'wrap_up') {
    if (call.state === 'offered') return 'rings';
    // The agent's own phone may ring first, and wait for an answer.
    if (call.state === 'ringing') return call.direction === 'out' && !can.includes('answer') ? 'dials' : 'rings';
    return call.state;
  }
  if (call || wrapUp) return 'wrap_up';
  return ['signed_out', 'paused', 'no_phone'].includes(state) ? state : 'free';
}

const AT_REST = ['free', 'paused', 'no_phone'];
const TALKS = ['talking', 'held'];
const AT_WORK = [...AT_REST, ...TALKS, 'consulting', 'rings', 'dials', 'wrap_up'];
/** The stages in which the agent has the customer on the line, or has just had. */
const WITH_CUSTOMER = [...TALKS, 'consulting', 'wrap_up'];

const ofCall = ({ call }) => ({ call: call.id });
const ofAgent = ({ agent }) => ({ agent });

/** Asks for a number. Null if it is given up. */
async function number(title, typed = '') {
  const text = await ask(title, { typed });
  return text && text.replace(/[\s().-]/g, '');
}

async function numbered(title, fields) {
  const to = await number(title);
  return to && { ...fields, to };
}

/** Asks before it calls, so that no slip calls anybody. */
export async function dialled({ extension }, typed = '') {
  const to = await number(say('dial_title'), typed);
  return to && { extension, to, auto_answer: true };
}

async function paused({ agent, pauses }) {
  if (!pauses?.length) return { agent, reason: '' };
  const reason = await ask(say('pause_title'), { choices: pauses });
  return reason && { agent, reason };
}

/** Asks for which secret digits the customer is asked, unless there is only one kind. */
async function secret({ call, secrets = [] }) {
  if (secrets.length < 2) return ofCall({ call });
  const choices = secrets.map(({ name, title }) => ({ value: name, text: title }));
  const chosen = await ask(say('secret_title'), { choices });
  return chosen && { ...ofCall({ call }), secret: chosen };
}

/** Asks before nobody may call the customer for campaigns any more. */
async function neverAgain(desk) {
  const sure = await ask(say('never_title'), { choices: [say('never_sure')], isCareful: true });
  return sure && ofCall(desk);
}

/** Opens what belongs to the customer, or closes it. */
function showRecords() {
  const records = byId('records');
  if (records) records.open = !records.open;
}

/**
 * `letters` are the keys of the keyboard, the first of them shown. `stages` are those in which the key is
 * there, if the exchange takes the command now and `when` agrees. `fields` returns the fields of the command,
 * or null if the agent gives it up. A key with `act` does that instead. One with `place` is shown there, and not
 * among the others.
 */
export const KEYS = [
  { name: 'answer', letters: [' '], stages: ['rings'], type: 'answer', fields: ofCall },
  { name: 'not_now', letters: ['d'], stages: ['rings'], type: 'decline', fields: ofCall },
  { name: 'hold', letters: ['h'], stages: ['talking'], type: 'hold', fields: ofCall },
  { name: 'resume', letters: ['h'], stages: ['held'], type: 'resume', fields: ofCall },
  {
    name: 'transfer',
    letters: ['t'],
    stages: TALKS,
    type: 'call_transfer',
    fields: (desk) => numbered(say('transfer_title'), ofCall(desk)),
  },
  {
    name: 'consult',
    letters: ['a'],
    stages: TALKS,
    type: 'call_transfer',
    fields: (desk) => numbered(say('consult_title'), { ...ofCall(desk), consult: true }),
  },
  {
    name: 'add',
    letters: ['c'],
    stages: ['talking'],
    type: 'call_join',
    fields: (desk) => numbered(say('add_title'), ofCall(desk)),
  },
  { name: 'secret', letters: ['d'], stages: ['talking'], type: 'call_secret', fields: secret },
  { name: 'complete', letters: ['t'], stages: ['consulting'], type: 'call_complete', fields: ofCall },
  { name: 'take_back', letters: ['b'], stages: ['consulting'], type: 'call_reconnect', fields: ofCall },
  { name: 'join', letters: ['c'], stages: ['consulting'], type: 'call_join', fields: ofCall },
  { name: 'hang_up', letters: ['x', ' '], stages: TALKS, type: 'call_hangup', fields: ofCall },
  // The blank answers a phone that rings, and so it hangs up none.
  { name: 'hang_up', letters: ['x'], stages: ['rings', 'dials'], type: 'call_hangup', fields: ofCall },
  { name: 'press', letters: ['#'], stages: ['talking', 'consulting'], when: talksHere, act: pressKeys },
  {
    name: 'record',
    letters: ['*'],
    stages: ['talking'],
    when: ({ call }) => call.recording !== 'on',
    type: 'call_record',
    fields: ({ call }) => ({ call: call.id, on: true }),
  },
  {
    name: 'record_pause',
    letters: ['*'],
    stages: ['talking'],
    when: ({ call }) => call.recording === 'on',
    type: 'call_record',
    fields: ({ call }) => ({ call: call.id, on: false }),
  },
  {
    name: 'more_time',
    letters: ['+'],
    stages: ['wrap_up'],
    type: 'wrap_up_more',
    fields: ({ agent }) => ({ agent, ms: 60_000 }),
  },
  { name: 'done', letters: ['r'], stages: ['wrap_up'], type: 'wrap_up_done', fields: ofAgent },
  {
    name: 'taken',
    letters: ['y'],
    stages: WITH_CUSTOMER,
    type: 'offer',
    fields: ({ call }) => ({ call: call.id, result: 'taken' }),
    place: 'card',
  },
  {
    name: 'declined',
    letters: ['u'],
    stages: WITH_CUSTOMER,
    type: 'offer',
    fields: ({ call }) => ({ call: call.id, result: 'declined' }),
    place: 'card',
  },
  { name: 'lead', letters: ['i'], stages: WITH_CUSTOMER, type: 'lead', act: beginLead },
  { name: 'case', letters: ['k'], stages: WITH_CUSTOMER, type: 'end_talk', act: beginCase },
  { name: 'again', letters: ['l'], stages: WITH_CUSTOMER, type: 'end_talk', when: mayCallAgain, act: callAgain },
  {
    name: 'close_too',
    letters: ['c'],
    stages: ['wrap_up'],
    when: mayClose,
    type: 'end_talk',
    act: closeCase,
    place: 'case',
  },
  { name: 'missing', letters: ['e'], stages: WITH_CUSTOMER, type: 'key_field', act: answerMissing, place: 'card' },
  {
    name: 'confirm',
    letters: ['j'],
    stages: WITH_CUSTOMER,
    when: mayConfirm,
    type: 'confirm',
    fields: confirmed,
    place: 'card',
  },
  {
    name: 'never',
    letters: ['s'],
    stages: WITH_CUSTOMER,
    type: 'opt_out',
    fields: neverAgain,
  },
  {
    name: 'records',
    letters: ['v'],
    stages: [...WITH_CUSTOMER, 'rings', 'dials'],
    when: (desk) => Boolean(desk.card?.records?.length),
    act: showRecords,
    place: 'card',
  },
  { name: 'next', letters: ['g'], stages: ['free', 'wrap_up'], type: 'task_next', fields: ofAgent },
  {
    name: 'call_back',
    letters: ['b'],
    stages: AT_REST,
    when: () => Boolean(pickedCase()),
    type: 'case_call',
    fields: () => ({ case: pickedCase().id }),
  },
  { name: 'call_lead', letters: ['k'], stages: AT_REST, type: 'lead_call', fields: chooseLead },
  { name: 'step', letters: ['s'], stages: AT_REST, when: () => Boolean(pickedCase()?.step), act: nextStep },
  { name: 'close', letters: ['c'], stages: AT_REST, when: () => Boolean(pickedCase()), act: closePicked },
  { name: 'all_cases', letters: ['v'], stages: AT_REST, act: showAll, place: 'cases' },
  { name: 'sign_in', letters: ['i'], stages: ['signed_out'], type: 'agent_sign_in', fields: ofAgent },
  { name: 'ready', letters: ['r'], stages: ['paused'], type: 'agent_ready', fields: ofAgent },
  {
    name: 'dial',
    letters: ['d'],
    stages: [...AT_REST, 'wrap_up'],
    type: 'call_dial',
    // The customer of the talk that is being wrapped up is called again most of the time.
    fields: (desk) => dialled(desk, desk.call ? desk.last_caller?.number : ''),
  },
  {
    name: 'dial_last',
    letters: ['l'],
    stages: AT_REST,
    when: (desk) => Boolean(desk.last_caller),
    type: 'call_dial',
    fields: (desk) => dialled(desk, desk.last_caller.number),
  },
  { name: 'pause', letters: ['p'], stages: AT_WORK, type: 'agent_pause', fields: paused },
  { name: 'no_pause', letters: ['r'], stages: [...TALKS, 'consulting'], type: 'agent_ready', fields: ofAgent },
  { name: 'sign_out', letters: ['o'], stages: AT_REST, type: 'agent_sign_out', fields: ofAgent },
  { name: 'help', letters: ['!'], stages: AT_WORK, type: 'help', fields: ofAgent },
];

/** The keys that make sense now, by the stage and by what the exchange says. */
export function keysOf(desk) {
  const stage = stageOf(desk);
  const isTaken = (key) => !key.type || desk.can.includes(key.type);
  const isThere = (key) => key.stages.includes(stage) && isTaken(key) && (key.when?.(desk) ?? true);
  return KEYS.filter(isThere);
}
