// Values derived from the desk: the agent's stage, which decides the available actions, and the other party.

import { say } from '../say.js';
import { untrackedCall } from './softphone.js';
import { store } from './store.js';
/** @import { Call, Desk, Stage } from './types.js' */

/** @param {Desk} desk @returns {Stage} */
export function stageOf(desk) {
  const { call, state } = desk;
  const local = untrackedCall(desk);
  if (local) return local.isAnswered ? 'talking' : 'ringing';
  if (call?.state === 'ringing' && call.direction === 'out') {
    // The agent's own phone rings first, unless it auto-answers.
    if (!desk.can.includes('answer')) return 'dialling';
    return desk.tasks.task ? 'preview' : 'ringing';
  }
  if (call) return call.state === 'offered' ? 'ringing' : call.state;
  if (desk.wrap_up) return 'wrap_up';
  return state === 'signed_out' || state === 'paused' || state === 'no_phone' ? state : 'ready';
}

/** Without a phone, the agent is still offered conversations. @param {Desk} desk */
export const isTextOnly = (desk) => stageOf(desk) === 'no_phone' && store.takesConversations;

/** The agent's state as displayed, which is more specific than the stage. @param {Desk} desk @returns {string} */
export function stageName(desk) {
  const [{ call, state }, stage] = [desk, stageOf(desk)];
  if (stage === 'ready' && state === 'talking') return say('stage_chatting');
  if (isTextOnly(desk)) return say('stage_text_only');
  // The agent's leg stays up for the busy or congestion tone.
  if (stage === 'dialling' && desk.unanswered?.call === call?.id) return say('not_connected');
  if (stage === 'consulting' && !call?.consult && call?.secrets.length && !desk.can.includes('call_complete')) return say('key_secret');
  return say(stage === 'talking' && call?.conference?.length ? 'stage_conference' : `stage_${stage}`);
}

/** @param {Call} call */
export const remoteNumber = (call) => (call.direction === 'out' ? call.to : call.from);

/** @param {Desk} desk @returns {string} */
export const partyName = ({ call, card, tasks }) =>
  tasks.lead?.name || card?.customer?.name || call?.with || (call && remoteNumber(call)) || say('no_number');

/** Who is on the line, including a consulting colleague. @param {Desk} desk @returns {string} */
export function headline(desk) {
  const consult = desk.call?.consult;
  if (!consult) return untrackedCall(desk)?.name ?? partyName(desk);
  const outgoing = consult.answered ? 'consult_with' : 'consult_calling';
  return say(consult.incoming ? 'consult_from' : outgoing, { name: consult.with, customer: partyName(desk) });
}

/** False for a masked or withheld number. @param {string | null} number @returns {number is string} */
export const isDiallable = (number) => /^\+?\d+$/.test(number ?? '');
