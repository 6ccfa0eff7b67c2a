// The customer's card: on the screen before the phone rings.

import { byId, el, show, webAddress } from './dom.js';
import { appointment, clock, dayText, isToday, moment, say, valueText } from './say.js';
import { caseName } from './talk.js';

/** After this long, the copy of a card in the company's own system is shown with its age. */
const OLD_MS = 3_600_000;

/** The end of a contact; before that, why the company had called. */
function result({ channel, campaign, outcome, disposition }) {
  const ended = channel === 'message' ? 'left_message' : `ended_${disposition}`;
  const words = outcome?.replaceAll('/', ' / ') ?? say(ended);
  const ways = { callback: say('called_back'), campaign };
  return ways[channel] ? `${ways[channel]}: ${words}` : words;
}

function contact(one) {
  const { at, queue, agent, disposition, talk_ms: talked, waited_ms: waited, note, script } = one;
  const words = result(one);
  const lasted = disposition === 'abandoned' ? waited : talked;
  return el(
    'li',
    {},
    el('span', { class: 'dim' }, moment(at)),
    el('span', {}, words, [script, note].filter(Boolean).map((text) => el('em', {}, ` ${text}`))),
    el('span', { class: 'number' }, lasted ? clock(lasted) : ''),
    el('span', { class: 'dim' }, agent ?? queue ?? ''),
  );
}

/** Several customers may have one number, such as a family or a company. The exchange keeps the choice. */
function candidates(call, customer, list, choose) {
  const buttons = list.map(({ id, name, tier }) => {
    const isChosen = id === customer?.id;
    const attributes = { class: isChosen ? 'main' : null, 'aria-pressed': String(isChosen) };
    return el('button', { ...attributes, click: () => choose(call.id, id) }, tier ? `★ ${name}` : name);
  });
  return [el('p', {}, say('several')), el('p', {}, buttons)];
}

/** A button for a key that is shown on the card. */
const keyButton = (letter, text, isChosen, press) =>
  el(
    'button',
    { class: isChosen ? 'main' : null, 'aria-pressed': String(isChosen), click: press },
    el('kbd', {}, letter),
    text,
  );

/** The segments of the customer, and what the customer is worth. Zeros tell nothing. */
function worth({ segments = [], values = [] }) {
  const seen = values.filter(({ value }) => !['', '0', 'no'].includes(value));
  const texts = seen.map(({ title, name, value }) => `${title || name}: ${valueText(value)}`);
  const names = segments.map(({ title, name }) => el('span', {}, title || name));
  return [
    names.length ? el('p', { class: 'segments' }, names) : null,
    texts.length ? el('p', {}, texts.join(' · ')) : null,
  ];
}

/** The one thing to offer. The customer's answer is written down with a key. */
function strategy({ call, card }, { keys, press }) {
  const offer = card?.standing?.offer;
  if (!offer) return null;
  const answers = [['taken', 'y'], ['declined', 'u']].filter(([name]) => keys.includes(name));
  const buttons = answers.map(([name, letter]) =>
    keyButton(letter, say(`key_${name}`), call.offer === name, () => press(name)),
  );
  return el('p', { class: 'offer' }, el('strong', {}, `➜ ${offer.text}`), buttons);
}

/** Whether the secret digits were right for which the agent has asked, the last ones first. */
function secrets(given) {
  const texts = given.map(({ secret, outcome }) => `${secret}: ${say(`secret_${outcome}`)}`);
  return el('p', { class: 'noted' }, texts.reverse().join(' · '));
}

/** The campaign for which the agent calls, and how often somebody has called before. */
function task({ title, campaign, why, consent, attempts = [], again_at: again }) {
  const facts = [
    title || campaign,
    why,
    attempts.length > 1 ? say('nth_call', { n: attempts.length }) : null,
    again ? say('calls_again', { time: appointment(again) }) : null,
  ];
  return [
    el('p', { class: 'noted' }, facts.filter(Boolean).join(' · ')),
    consent ? el('p', { class: 'dim' }, consent) : null,
  ];
}

/** A case for which the customer waits: what, who looks after it, and until when. */
function openCase(one, desk) {
  const isLate = one.overdue || Date.parse(one.due_at) < Date.parse(desk.at);
  const due = one.due_at ? say('due', { time: appointment(one.due_at) }) : null;
  const back = one.call_back_at ? say('calls_again', { time: appointment(one.call_back_at) }) : null;
  const isOfCall = desk.call.cases?.some(({ id }) => id === one.id);
  return el(
    'li',
    {},
    el('strong', {}, isLate ? `! ${say('overdue')} ` : '', isOfCall ? '▸ ' : '', caseName(one)),
    el('span', { class: 'dim' }, [one.step, one.owner?.replace(/^\w+:/, ''), due, back].filter(Boolean).join(' · ')),
  );
}

/** What belongs to the customer: the newest in a line, and all of it when it is opened. */
function records(list) {
  const line = ({ title, day, fields }) =>
    [title, dayText(day), ...fields.slice(0, 3).map(({ value }) => dayText(value))].join(' · ');
  const whole = (one) => {
    const fields = one.fields.map(({ title, value, link }) => `${title}: ${dayText(value)}${link ? ` (${link})` : ''}`);
    return el('li', {}, el('strong', {}, `${one.title} ${one.id}`), ` ${fields.join(' · ')}`);
  };
  return el(
    'details',
    { id: 'records', open: byId('records')?.open },
    el('summary', {}, el('kbd', {}, 'v'), line(list[0])),
    el('ul', {}, list.map(whole)),
  );
}

/** The person on the line: name, city, numbers and what is special. `dial` calls a number after a question. */
function heading(desk, customer, contacts, dial) {
  const { call } = desk;
  const number = call.direction === 'out' ? call.to : call.from;
  const numbers = [...new Set([number, ...(customer?.numbers ?? [])])].filter(Boolean);
  // A number of which only the end is shown cannot be called.
  const isWhole = (one) => !one.includes('*');
  const buttons = numbers.map((one) =>
    isWhole(one) ? el('button', { class: 'plain', click: () => dial(one) }, one) : el('span', {}, one),
  );
  // A call that is over is among the contacts already.
  const today = contacts.filter(({ at }) => isToday(at)).length + (call.state === 'wrap_up' ? 0 : 1);
  const facts = [
    call.encrypted ? say('encrypted') : null,
    call.waited_ms ? say('waited', { time: clock(call.waited_ms) }) : null,
    call.direction === 'in' && today > 1 ? say('nth_today', { n: today }) : null,
    customer?.owner || desk.card?.owner ? say('owner', { name: desk.card?.owner ?? customer.owner }) : null,
    Date.parse(desk.at) - Date.parse(customer?.fetched_at) > OLD_MS
      ? say('as_of', { time: moment(customer.fetched_at) })
      : null,
  ].filter(Boolean);
  const who = customer?.name || (call.with ?? (number || say('no_number')));
  // The tier that follows from the segments counts as well.
  const tier = desk.card?.standing?.tier ?? customer?.tier;
  const line = call.client?.title || call.client?.name || call.queue;
  const calls = call.direction === 'in' ? 'calls_line' : 'for_line';
  return [
    line ? el('p', { class: 'line' }, say(calls, { who, line })) : null,
    el(
      'h1',
      {},
      tier ? el('mark', {}, `★ ${tier}`) : null,
      who,
      el('small', {}, call.city ?? ''),
    ),
    el('p', {}, buttons, facts.join(' · ')),
    call.encrypted === false ? el('p', { class: 'noted' }, `! ${say('in_clear')}`) : null,
  ];
}

function card(desk, { dial, choose, keys, press }) {
  const { call } = desk;
  const several = desk.card?.candidates ?? [];
  const customer = desk.card?.customer;
  const contacts = desk.card?.contacts ?? [];
  const noted = contacts.find(({ note }) => note);
  const fields = Object.entries(customer?.fields ?? {}).slice(0, 12);
  const pop = webAddress(desk.pop);
  // Those of somebody unknown are there through the call alone.
  const cases = desk.card?.cases?.length ? desk.card.cases : (call.cases ?? []);
  return [
    ...heading(desk, customer, contacts, dial),
    several.length > 1 ? candidates(call, customer, several, choose) : [],
    desk.tasks?.task ? task(desk.tasks.task) : [],
    call.secrets?.length ? secrets(call.secrets) : null,
    strategy(desk, { keys, press }),
    worth(desk.card?.standing ?? {}),
    // Colleagues who had the caller before.
    (call.notes ?? []).map(({ agent, by, text }) => el('p', { class: 'noted' }, `! ${agent ?? by}: ${text}`)),
    noted ? el('p', { class: 'noted' }, `! ${noted.note} (${moment(noted.at)})`) : null,
    fields.length ? el('dl', {}, fields.flatMap(([name, text]) => [el('dt', {}, name), el('dd', {}, text)])) : null,
    cases.length ? el('ul', { class: 'open-cases' }, cases.map((one) => openCase(one, desk))) : null,
    desk.card?.records?.length ? records(desk.card.records) : null,
    pop ? el('p', {}, el('a', { href: pop, target: 'strowger-customer' }, say('open_customer'))) : null,
    contacts.length ? el('ul', { class: 'contacts' }, contacts.slice(0, 5).map(contact)) : null,
  ].flat();
}

/**
 * Shows the card. Of the ways to act, `dial` calls a number after a question, `choose` says which customer a call is
 * with, and `press` presses one of the `keys` that are there now.
 */
export function drawCard(desk, ways) {
  const { call } = desk;
  const data = call && [call, desk.card, desk.pop, desk.tasks?.task, ways.keys];
  show(byId('card'), data, () => (call ? card(desk, ways) : null));
}

/**
 * Opens the customer in the company's own system, once for each call. False if the browser does not let a
 * page open a window by itself.
 */
export function openCustomer(desk) {
  const address = webAddress(desk.pop);
  if (!address || !desk.call || sessionStorage.getItem('opened') === desk.call.id) return true;
  sessionStorage.setItem('opened', desk.call.id);
  // One window for all customers, not a hundred of them in the evening. That needs a link between the two
  // windows, so the company's system is trusted with it.
  return window.open(address, 'strowger-customer') !== null;
}
