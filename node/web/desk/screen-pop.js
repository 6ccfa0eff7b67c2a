// The screen pop: the customer, the call's IVR data, open cases, records and recent contacts.

import { appointment, clock, dayText, isToday, moment, say, valueText } from '../say.js';
import { caseName, openCases } from './case-draft.js';
import { attach } from './customers.js';
import { pickDestination } from './directory.js';
import { CHANNEL_ICONS } from './inbox.js';
import { headline, isDiallable, partyName, remoteNumber } from './stage.js';
import { send, warn } from './store.js';
import { Timeline, displayName } from './timeline.js';
import { openTab } from './tools.js';
import { Avatar, Button, Facts, Icon, Key, Lines, Panel, html, joined } from './ui.js';
/** @import { Thread } from './thread.js' */
/** @import { Call, Case, CustomerRecord, Desk, Task } from './types.js' */

/** Older data from an external CRM is shown with its time. */
const STALE_MS = 3_600_000;
/** All screen pops share one window. That requires an opener link, so the CRM is trusted with it. */
export const CRM_WINDOW = 'strowger-customer';
/** Call data with a translated label. The other names come from the site's flows. */
const BUILT_IN_DATA = ['ivr_path', 'diverted_from', 'originally_called', 'diversion_reason', 'verstat', 'attestation'];

/** @param {Desk} desk */
export const crmUrl = ({ pop }) => (pop && /^https?:/i.test(pop) ? pop : null);

/** Opens the queue's `pop` URL, once per call. @param {Desk} desk */
export function openCrm(desk) {
  const url = crmUrl(desk);
  if (!url || !desk.call || sessionStorage.getItem('opened') === desk.call.id) return;
  sessionStorage.setItem('opened', desk.call.id);
  if (!window.open(url, CRM_WINDOW)) warn(say('window_blocked'));
}

/** @param {Desk} desk @param {string} result */
export const recordOffer = ({ call }, result) => send({ type: 'offer', call: call?.id, result });

export function toggleRecords() {
  const records = document.getElementById('records');
  records?.toggleAttribute('open');
  records?.scrollIntoView({ block: 'nearest' });
}

/** @param {string} tone @param {string} icon @param {unknown} body */
const Callout = (tone, icon, body) => html`<div class="callout ${tone}">${Icon(icon)}<div>${body}</div></div>`;

/** @param {Desk} desk @param {Call} call */
export function ScreenPop(desk, call) {
  const { card } = desk;
  const data = Object.entries(call.call_data ?? {});
  const columns = desk.tasks.lead?.columns ?? [];
  const noted = card?.contacts.find(({ note }) => note);
  return html`
    <section id="card" class="panel">
      ${call.consult && Callout('consult', 'messages-square', html`<strong>${headline(desk)}</strong>`)}
      ${Conference(call)}
      ${call.transferred_by && Callout('', 'phone-forwarded', say('transferred_by', { name: call.transferred_by }))}
      ${Identity(desk, call)}
      ${Chips(desk, call)}
      ${Candidates(desk)}
      ${desk.tasks.task && CampaignTask(desk.tasks.task)}
      ${desk.tasks.dnc && Callout('warning', 'ban', html`<strong role="alert">${say('dnc_warning')}</strong>`)}
      ${desk.tasks.open_in && Callout('', 'megaphone', say('open_lead', { name: desk.tasks.open_in }))}
      ${LeadChoices(desk, call)}
      ${call.secrets.length > 0 && Callout('', 'lock',
        joined(...call.secrets.map(({ secret, outcome }) => `${secret}: ${say(`secret_${outcome}`)}`).reverse()))}
      ${call.notes.map(({ agent, by, text }) => Callout('note', 'messages-square', Lines(text, displayName(desk, agent) ?? by)))}
      ${noted && Callout('note', 'messages-square', Lines(noted.note, joined(displayName(desk, noted.agent), moment(noted.at))))}
    </section>
    ${columns.length > 0 && Panel('lead-columns', say('lead_columns'),
      Facts(columns.map(({ title, value }) => [title.replaceAll('_', ' '), value])))}
    ${data.length > 0 && Panel('call-data', say('call_data'),
      Facts(data.map(([name, value]) => [BUILT_IN_DATA.includes(name) ? say(`data_${name}`) : name, value])))}
    ${CustomerPanels(desk)}`;
}

/** @param {Call} call */
const Conference = ({ conference = [] }) => conference.length > 0 && Callout('consult', 'users', html`
  <span id="conference">
    ${Lines(say('stage_conference'), ...conference.map((party) => joined(party.with ?? say('no_number'), !party.answered && say('stage_ringing'))))}
  </span>`);

/** Open cases, profile and recent contacts. @param {Desk} desk @param {Thread} [thread] */
export function CustomerPanels(desk, thread) {
  const cases = openCases(desk);
  return html`
    ${cases.length > 0 && Panel('open-cases', say('open_cases'),
      html`<ul class="list">${cases.map((caseRow) => OpenCase(desk, caseRow))}</ul>`)}
    ${Profile(desk)}
    ${Timeline(desk, thread)}`;
}

/** @param {Desk} desk @param {Call} call */
function Identity(desk, call) {
  const [name, url, remote] = [partyName(desk), crmUrl(desk), remoteNumber(call)];
  const known = desk.card?.customer?.numbers ?? [];
  // The call may have the same number in national format, or behind a dialling prefix.
  const isKnown = known.some((number) => number.slice(-7) === remote.slice(-7));
  const numbers = isKnown || !remote || remote === name ? known : [remote, ...known];
  return html`
    <div class="identity">
      ${Avatar(name)}
      <div>
        <h1>${name}</h1>
        <p class="row dim">
          ${numbers.map((number) => (isDiallable(number) && desk.can.includes('call_dial')
            ? Button(number, () => pickDestination(desk, 'dial', number), { tone: 'link' })
            : html`<span>${number}</span>`))}
          ${call.city && html`<span>${call.city}</span>`}
          ${url && html`<a href=${url} target=${CRM_WINDOW}>${say('open_customer')} ${Icon('external-link')}</a>`}
          ${!desk.card?.customer && call.state !== 'wrap_up' &&
            Button(say('key_find'), () => openTab('customers', 'customer-search'), { tone: 'link', key: '/' })}
        </p>
      </div>
    </div>`;
}

/** @param {Desk} desk @param {Call} call */
function Chips(desk, call) {
  const { card } = desk;
  const tier = card?.standing.tier ?? card?.customer?.tier;
  const fetched = card?.customer?.fetched_at;
  // A call in wrap-up is already among the contacts.
  const calls = card?.contacts.filter(({ at, channel }) => isToday(at) && channel !== 'visit' && !(channel in CHANNEL_ICONS));
  const today = (calls?.length ?? 0) + (call.state === 'wrap_up' ? 0 : 1);
  const facts = [
    call.queue && say('in_queue', { name: call.queue }),
    call.waited_ms && say('waited', { time: clock(call.waited_ms) }),
    call.direction === 'in' && today > 1 && say('nth_today', { n: today }),
    card?.owner && say('owner', { name: displayName(desk, card.owner) }),
    call.encrypted && say('encrypted'),
    fetched && Date.parse(desk.at) - Date.parse(fetched) > STALE_MS && say('as_of', { time: moment(fetched) }),
  ];
  return html`
    <p class="row">
      ${call.client && html`<strong class="chip client">${call.client.title || call.client.name}</strong>`}
      ${tier && html`<span class="chip note">${Icon('star')}${tier}</span>`}
      ${card?.standing.segments?.map(({ title, name }) => html`<span class="chip">${title || name}</span>`)}
      ${facts.filter(Boolean).map((text) => html`<span class="chip plain">${text}</span>`)}
      ${call.encrypted === false && html`<span class="chip error">${say('in_clear')}</span>`}
    </p>`;
}

/** Customers who share the number. @param {Desk} desk */
function Candidates(desk) {
  const candidates = desk.card?.candidates ?? [];
  return candidates.length > 1 && Callout('', 'users', html`
    <p>${say('several')}</p>
    <p class="row">
      ${candidates.map(({ id, name, tier }) =>
        Button(joined(name, tier), () => attach(desk, id), { pressed: id === desk.card?.customer?.id }))}
    </p>`);
}

/** @param {Desk} desk @param {{ id: string }} call */
const LeadChoices = ({ tasks: { choices } }, call) => choices.length > 1 && Callout('', 'users', html`
  <p>${say('several_leads')}</p>
  <p class="row">
    ${choices.map(({ task, name, external_id: id, selected }) => Button(joined(name, id) || task,
      () => send({ type: 'call_data', call: call.id, data: { lead: task } }), { pressed: selected }))}
  </p>`);

/** @param {Task} task */
const CampaignTask = ({ title, campaign, offer, why, consent, attempts, again_at: again }) => Callout('', 'megaphone', Lines(
  joined(title || campaign, offer),
  joined(
    why,
    attempts.length > 1 && say('nth_call', { n: attempts.length }),
    again && say('calls_again', { time: appointment(again) }),
  ),
  consent,
));

/** The sales offer. @param {Desk} desk @param {boolean} isAnswered */
export function Offer(desk, isAnswered) {
  const offer = desk.card?.standing.offer;
  return offer && Panel('offer', say('offer'), html`
    <p class="inline">${Icon('lightbulb')}<strong>${offer.text}</strong></p>
    ${isAnswered && desk.can.includes('offer') && html`
      <p class="row">
        ${[['taken', 'y'], ['declined', 'u']].map(([result, key]) =>
          Button(say(`key_${result}`), () => recordOffer(desk, result), { key, pressed: desk.call?.offer === result }))}
      </p>`}`);
}

/** @param {Desk} desk @param {Case} caseRow */
const OpenCase = (desk, caseRow) => html`
  <li>
    ${Lines(caseName(caseRow), joined(
      caseRow.step,
      displayName(desk, caseRow.owner),
      caseRow.due_at && say('due', { time: appointment(caseRow.due_at) }),
      caseRow.call_back_at && say('calls_again', { time: appointment(caseRow.call_back_at) }),
    ))}
    ${desk.call?.cases.some(({ id }) => id === caseRow.id) && html`<span class="chip">${say('this_call')}</span>`}
    ${(caseRow.overdue || (caseRow.due_at && caseRow.due_at < desk.at)) && html`<span class="chip error">${say('overdue')}</span>`}
  </li>`;

/** @param {Desk} desk */
function Profile({ card }) {
  const facts = Object.entries(card?.customer?.fields ?? {});
  for (const { title, name, value } of card?.standing.values ?? []) {
    if (!['', '0', 'no'].includes(value)) facts.push([title || name, valueText(value)]);
  }
  const records = card?.records ?? [];
  return facts.length + records.length > 0 && Panel('profile', say('profile'), [
    Facts(facts.map(([name, value]) => [name, dayText(value)])),
    records.length > 0 && Records(records),
  ]);
}

/** @param {CustomerRecord[]} records */
function Records(records) {
  const [{ title, day, fields }] = records;
  const newest = new Set([day, ...fields.slice(0, 3).map(({ value }) => value)]);
  return html`
    <details id="records">
      <summary>${joined(title, ...[...newest].map(dayText))} ${Key('v')}</summary>
      <ul class="list">
        ${records.map((record) => html`
          <li>
            ${Lines(`${record.title} ${record.id}`, joined(...record.fields.map((field) =>
              `${field.title}: ${dayText(field.value)}${field.link ? ` (${field.link})` : ''}`)))}
          </li>`)}
      </ul>
    </details>`;
}
