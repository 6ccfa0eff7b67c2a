// Booking a case's appointment, and recording its outcome.

import { say } from '../say.js';
import { choose, openForm } from './dialog.js';
import { attempt, describe, inform, redraw, store } from './store.js';
import { Button, Failure, Field, Select, html, joined } from './ui.js';
/** @import { Case, Slot, Station } from './types.js' */
/** @typedef {Parameters<typeof openForm>[4]} Options */

const DAYS_LISTED = 14;

/** @param {Case | undefined} caseRow */
function summary(caseRow) {
  const last = caseRow?.appointments?.at(-1);
  return last ? joined(say(`appointment_${last.state}`), last.local_start, last.station) : '';
}

/**
 * Offers the free slots. They are reloaded if a colleague was faster.
 * @param {Case | undefined} caseRow
 * @param {(slot: {station: string, start: string}) => Promise<Case>} save @param {Options} options
 */
async function pickSlot(caseRow, save, options) {
  /** @type {Station[]} */
  const all = await store.link.read('/v1/stations');
  const stations = all.filter(({ client }) => !caseRow || !client || client === caseRow.client);
  const preferred = caseRow?.appointments?.at(-1)?.station ?? caseRow?.fields.station;
  let query = { station: (stations.find(({ name }) => name === preferred) ?? stations.at(0))?.name ?? '', from: '' };
  /** @type {Slot[]} */
  let slots = [];
  let [start, failure] = ['', ''];
  /** @param {Partial<typeof query>} changes */
  const load = async (changes) => {
    const requested = (query = { ...query, ...changes });
    [slots, start, failure] = [[], '', ''];
    redraw();
    try {
      const path = `/v1/stations/${encodeURIComponent(requested.station)}/slots?days=${DAYS_LISTED}&from=${requested.from}`;
      /** @type {Slot[]} */
      const found = requested.station ? await store.link.search(path) : [];
      if (requested !== query) return;
      slots = found.filter(({ available }) => available > 0);
      if (!slots.length) failure = say('no_slots');
    } catch (error) {
      if (requested === query) failure = describe(error);
    }
    redraw();
  };
  const fields = () => [
    Select('slot-station', say('station'), query.station, (station) => load({ station }),
      stations.map(({ name, title, timezone }) => [name, joined(title, timezone)])),
    Field('slot-from', say('slots_from'), query.from, (from) => load({ from }), { type: 'date' }),
    Select('slot-start', say('slot'), start, (chosen) => (start = chosen),
      [['', ''], ...slots.map((slot) => [slot.start_at, joined(slot.local_start, say('slot_free', { n: slot.available }))])],
      { required: true }),
    Failure(failure),
  ];
  const submit = () => save({ station: query.station, start }).catch((error) => {
    load({});
    throw error;
  });
  load({});
  return openForm(say('appointment'), say('appointment_book'), fields, submit, options);
}

/** @param {Case} caseRow @param {Options} options @returns {Promise<Case | null>} */
async function changeBooking(caseRow, options) {
  /** @param {object} changes */
  const save = (changes) => store.link.change(`/v1/cases/${caseRow.id}/appointment`, changes);
  const state = await choose(summary(caseRow), [
    [say('appointment_reschedule'), 'booked'],
    [say('appointment_completed'), 'completed'],
    [say('appointment_no_show'), 'no_show'],
    [say('appointment_cancel'), 'cancelled'],
  ], options);
  if (!state) return null;
  return state === 'booked' ? pickSlot(caseRow, save, options) : save({ state });
}

/**
 * A case's latest appointment, and the button that books or changes it.
 * @param {Case | undefined} caseRow Undefined for a drafted case, which `create` opens once a slot is chosen.
 * @param {{create?: () => Promise<Case>, onChange?: (changed: Case) => unknown, options?: Options}} hooks
 */
export function Appointment(caseRow, { create, onChange, options = {} }) {
  const edit = () => attempt(async () => {
    /** @type {Case | undefined} */
    let current = caseRow && (await store.link.read(`/v1/cases/${caseRow.id}`));
    /** @param {object} slot */
    const book = async (slot) => {
      current ??= await create?.();
      return store.link.write('POST', `/v1/cases/${current?.id}/appointments`, slot, true);
    };
    const isBooked = current?.appointments.at(-1)?.state === 'booked';
    const changed = await (current && isBooked ? changeBooking(current, options) : pickSlot(current, book, options));
    if (!changed) return;
    onChange?.(changed);
    inform(summary(changed));
  });
  return (store.desk?.has_stations || summary(caseRow)) && html`
    <p class="row">${Button(say('appointment'), edit, { id: 'appointment', icon: 'calendar-clock' })}${summary(caseRow)}</p>`;
}
