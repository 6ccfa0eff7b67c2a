// Reports the agent's state and calls to the host page, and dials for it.

import { parseNumber } from '../desk/click-to-dial.js';
import { crmUrl } from '../desk/screen-pop.js';
import { remoteNumber, stageOf } from '../desk/stage.js';
import { describe, refresh, store, warn } from '../desk/store.js';
import { say } from '../say.js';
import { emit, hostOrigin } from './frame.js';
/** @import { Call } from '../../embed/embed.js' */
/** @import { Desk } from '../desk/types.js' */

/** The last report outlives a reload, or a screen pop that navigates the host page would repeat forever. */
const REPORTED = 'reported call';

let reportedState = '';
let isDialling = false;

/** @param {Desk} desk */
export function reportToHost(desk) {
  const state = stageOf(desk);
  if (state !== reportedState) emit('state', { agent: desk.agent, state });
  reportedState = state;

  /** @type {Call | null} */
  const reported = JSON.parse(sessionStorage.getItem(REPORTED) ?? 'null');
  const known = reported?.id === desk.call?.id ? reported : null;
  const call = liveCall(desk, known);
  sessionStorage.setItem(REPORTED, JSON.stringify(call));
  if (reported && reported.id !== call?.id) {
    // Wrap-up proves an answer, even if the call ended between two reads.
    emit('callended', { ...reported, answeredAt: reported.answeredAt ?? (known && desk.at), endedAt: desk.at });
  }
  if (!call) return;
  const isIdentified = call.customer && call.customer.id !== known?.customer?.id;
  if (!known || isIdentified || (call.url && !known.url)) emit('screenpop', call);
  if (call.answeredAt && !known?.answeredAt) emit('callanswered', call);
}

/** @param {Desk} desk @param {Call | null} known @returns {Call | null} */
function liveCall(desk, known) {
  const { call, card } = desk;
  if (!call || call.state === 'wrap_up') return null;
  const isRinging = call.state === 'offered' || call.state === 'ringing';
  return {
    id: call.id,
    direction: call.direction === 'out' ? 'outbound' : 'inbound',
    number: remoteNumber(call),
    queue: call.queue ?? null,
    customer: card?.customer ? { id: card.customer.id, name: card.customer.name } : null,
    data: call.call_data ?? {},
    url: crmUrl(desk),
    answeredAt: known?.answeredAt ?? (isRinging ? null : call.since_at),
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
  if (isDialling || liveCall(desk, null)) return { error: say('dial_busy') };
  isDialling = true;
  try {
    const { call } = await link.command({ type: 'call_dial', extension: desk.extension, to, auto_answer: true, data });
    await refresh();
    return { call };
  } catch (error) {
    return { error: describe(error) };
  } finally {
    isDialling = false;
  }
}
