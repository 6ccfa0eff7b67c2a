// Reports the agent's state and calls to the host page, and dials for it.

import { parseNumber } from '../desk/click-to-dial.js';
import { crmUrl } from '../desk/screen-pop.js';
import { stageOf } from '../desk/stage.js';
import { describe, mayAutoAnswer, refresh, store, warn } from '../desk/store.js';
import { say } from '../say.js';
import { emit, hostOrigin } from './frame.js';
/** @import { Call } from './embed.js' */
/** @import { Desk } from '../desk/types.js' */

/** The last report outlives a reload, or a screen pop that navigates the host page would repeat forever. */
const REPORTED = 'reported calls';

let reportedState = '';
let isDialling = false;
/** The last call that the agent placed or picked up, and when it was bridged. */
let offHook = { call: '', bridgedAt: '' };

/**
 * Follows the event stream, because a short call can be answered and end between two reads of the desk.
 * @param {{type: string, entity: string, at: string, agent?: string, from?: string}} event
 */
export function trackAnswer({ type, entity, at, agent, from }) {
  const { desk } = store;
  if (!desk) return;
  const isPlaced = type === 'call.arrived' && from === desk.extension;
  if (isPlaced || (type === 'call.answered' && agent === desk.agent)) offHook = { call: entity, bridgedAt: '' };
  if (type === 'call.bridged' && entity === offHook.call) offHook.bridgedAt ||= at;
}

/** @param {Desk} desk */
export function reportToHost(desk) {
  const state = stageOf(desk);
  if (state !== reportedState) emit('state', { agent: desk.agent, state });
  reportedState = state;

  // During a rolling upgrade, an older node lists no calls.
  if (!desk.calls) return;
  /** @type {Call[]} */
  const reported = JSON.parse(sessionStorage.getItem(REPORTED) ?? '[]');
  const calls = desk.calls.map((call) => hostCall(desk, call, find(reported, call.id)));
  sessionStorage.setItem(REPORTED, JSON.stringify(calls));
  for (const call of reported.filter(({ id }) => !find(calls, id))) {
    const bridgedAt = offHook.call === call.id && offHook.bridgedAt;
    // Wrap-up proves an answer, even if the event stream was down.
    if (!call.answeredAt && (bridgedAt || desk.wrap_up?.call === call.id)) {
      call.answeredAt = bridgedAt || desk.at;
      emit('callanswered', call);
    }
    // The call may ring here again, as after an unanswered transfer.
    if (bridgedAt) offHook.call = '';
    emit('callended', { ...call, endedAt: desk.at });
  }
  for (const call of calls) {
    const known = find(reported, call.id);
    const isIdentified = call.customer && call.customer.id !== known?.customer?.id;
    if (!known || isIdentified || (call.url && !known.url)) emit('screenpop', call);
    if (call.answeredAt && !known?.answeredAt) emit('callanswered', call);
  }
}

/** @param {Call[]} calls @param {string} id */
const find = (calls, id) => calls.find((call) => call.id === id);

/** @param {Desk} desk @param {Desk['calls'][number]} call @param {Call | undefined} known @returns {Call} */
function hostCall(desk, call, known) {
  const isOnScreen = call.id === desk.call?.id;
  const customer = isOnScreen ? desk.card?.customer : known?.customer;
  return {
    id: call.id,
    direction: call.direction === 'out' ? 'outbound' : 'inbound',
    number: call.number,
    queue: call.queue ?? known?.queue ?? null,
    customer: customer ? { id: customer.id, name: customer.name } : null,
    data: call.call_data,
    url: isOnScreen ? crmUrl(desk) : known?.url ?? null,
    answeredAt: known?.answeredAt ?? call.answered_at,
  };
}

export function acceptFromHost() {
  window.addEventListener('message', async ({ origin, source, data, ports }) => {
    if (origin !== hostOrigin || source !== window.parent || data?.request !== 'dial') return;
    const result = await dial(parseNumber(String(data.number)), data.data);
    warn(result.error ?? '');
    ports[0]?.postMessage(result);
  });
}

/** @param {string | null} to @param {unknown} data @returns {Promise<{call?: string, error?: string}>} */
async function dial(to, data) {
  const { desk, link } = store;
  if (!to) return { error: say('dial_invalid') };
  if (!desk?.extension) return { error: say('no_extension') };
  // The desk does not track a signed-out agent's calls, so the host would get no events.
  if (desk.state === 'signed_out') return { error: say('dial_signed_out') };
  if (isDialling || desk.calls?.length) return { error: say('dial_busy') };
  isDialling = true;
  try {
    const { call } = await link.command({ type: 'call_dial', extension: desk.extension, to, auto_answer: mayAutoAnswer(), data });
    await refresh();
    return { call };
  } catch (error) {
    return { error: describe(error) };
  } finally {
    isDialling = false;
  }
}
