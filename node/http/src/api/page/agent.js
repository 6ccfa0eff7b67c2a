// The desk of an agent: it reads /v1/desk after each event and shows it. What the exchange knows is not
// kept here, so that a reload or the death of a node changes nothing.

import { drawCard, openCustomer } from './card.js';
import { drawCases, pickCase, startCases } from './cases.js';
import { byId, el, show } from './dom.js';
import { dialled, keysOf, stageOf } from './keys.js';
import { drawLead, startLead } from './lead.js';
import { Link, Refused, Silent } from './link.js';
import { logOut, login, loseToken } from './login.js';
import { drawMissing, startMissing } from './missing.js';
import { clickedNumber, mayCall, otherTab, takeFromTabs, takeLinks } from './numbers.js';
import { answerHere, startPhone } from './phone.js';
import { drawReviews } from './reviews.js';
import { changeLanguage, clock, say, sayAll, useZone } from './say.js';
import { drawTalk, endTalk, startTalk } from './talk.js';
import { chooseOutcome, chooseStep, drawWork, leaveOutcome, startWork } from './work.js';

const LOOK_MS = 2000; // Queues change without an event for the agent, and a silent node is noticed.
const LEARN_MS = 60_000; // How often the page asks which nodes there are.
const STALE_MS = 1500; // After this time without an answer, the page says so.
const NOTICE_MS = 8000;
const SLIP_MS = 3000; // The blank that answered a call does not end it by a second press.
const TYPING_MS = 1000; // A key that follows typed text so soon may belong to the text.
const TWICE_MS = 300; // A second press that comes sooner may belong to it too, as in "add".

let link = null;
let desk = null;
let stage = '';
/** When the present stage began, and when the exchange last answered, by the clock of this computer. */
let stageAt = 0;
let heardAt = 0;
/** How far the clock of the exchange is ahead of this computer's. */
let ahead = 0;
let lastPress = '';
let noticeEnd = 0;
/** When something was typed last that is no key, and the last key that may have been part of a text. */
let typedAt = 0;
const NO_DOUBT = { name: '', at: 0 };
let doubted = NO_DOUBT;
/** A field has gone with its call in the middle of a text. Letters do nothing before Enter, Esc or a click. */
let isCutShort = false;
/** When somebody has not answered last, as the agent was told. */
let vainAt = '';

/** Shows a line. A bad one stays until the next command, others for some seconds. */
function notice(text, isBad = false) {
  byId('notice').textContent = text;
  byId('notice').hidden = !text;
  byId('notice').classList.toggle('bad', isBad);
  clearTimeout(noticeEnd);
  if (text && !isBad) noticeEnd = setTimeout(notice, NOTICE_MS, '');
}

/** Gives a command. Returns whether the exchange has taken it. */
async function give(order) {
  try {
    await link.command(order);
    if (order.type !== 'note') notice(order.type === 'help' ? say('help_called') : '');
    return true;
  } catch (error) {
    const silent = () => say(error.mayBeDone ? 'maybe_done' : 'not_done');
    notice(error instanceof Silent ? silent() : error.message, true);
    return false;
  } finally {
    look();
  }
}

/** Sends something that is typed. Fails if the exchange does not take it. */
async function save(order) {
  await link.command(order);
  look();
}

async function press(key) {
  // A double click is one press, and the call may have changed since the button was drawn.
  const what = `${key.name} ${desk.call?.id}`;
  if (lastPress === what || !keysOf(desk).includes(key)) return;
  // This computer may be the phone that rings.
  if (key.name === 'answer' && answerHere()) return;
  if (key.act) return key.act(desk);
  lastPress = what;
  const fields = await key.fields(desk);
  // The last words of a case belong to the end of the talk.
  if (key.name === 'done' && desk.call) await endTalk(desk.call.id, {}, give);
  else if (fields) await give({ type: key.type, ...fields });
  lastPress = '';
}

function pressNamed(name) {
  const found = keysOf(desk).find((key) => key.name === name);
  if (found) press(found);
}

/** Says with which of several customers the call is. */
const chooseCustomer = (call, customer) => give({ type: 'call_customer', call, customer });

/** Asks whether to call a number of the card. */
async function dialCard(number) {
  const fields = await dialled(desk, number);
  if (fields) await give({ type: 'call_dial', ...fields });
}

/** Calls a number for the agent, who has agreed to it. */
function call(to) {
  if (!desk?.extension) return notice(say('no_extension'), true);
  return give({ type: 'call_dial', extension: desk.extension, to, auto_answer: true });
}

let isDue = false;
let isReading = false;

/**
 * Reads the desk. Events that come meanwhile lead to one more reading. There is no timer in this: a browser
 * lets timers of a hidden page wait for up to a minute, and the call would be missed.
 */
async function look() {
  isDue = true;
  if (isReading) return;
  isReading = true;
  while (isDue) {
    isDue = false;
    const began = Date.now();
    try {
      take({ ...(await link.read('/v1/desk')), began });
    } catch (error) {
      if (error instanceof Refused && error.status === 401) loseToken();
      else if (error instanceof Refused) notice(error.message, true);
      else if (!(error instanceof Silent)) console.error(error);
    }
  }
  isReading = false;
}

/** Says why nobody has answered whom the agent has called: the phone may be silent about it. */
function tellUnanswered({ unanswered }, before) {
  if (!unanswered || unanswered.at === vainAt) return;
  vainAt = unanswered.at;
  const why = say(`vain_${unanswered.why}`);
  const call = before?.call;
  // In a talk, another party was called than the one on the card.
  const isIt = call?.id === unanswered.call && call.direction === 'out' && call.state === 'ringing';
  const who = isIt && (before.card?.customer?.name || call.with || call.to);
  notice(who ? `${who}: ${why}` : why);
}

/** Notes that the field has gone in which the agent was typing. */
function cutShort(field) {
  if (document.activeElement === field && !field.closest('[hidden]')) return;
  field.blur();
  isCutShort = true;
  notice(say('cut_short'), true);
}

/** Letters are keys again. */
function goOn() {
  if (isCutShort) notice('');
  isCutShort = false;
}

function take(read) {
  const field = document.activeElement;
  const isAtRisk = read.call?.id !== desk?.call?.id && field?.matches('input') && field.value;
  tellUnanswered(read, desk);
  desk = read;
  useZone(desk.timezone);
  heardAt = Date.now();
  ahead = Date.parse(desk.at) - heardAt;
  const now = stageOf(desk);
  if (now !== stage) {
    stage = now;
    stageAt = Date.now();
    // The blank is to answer the call, not to go into an empty field or to press a button.
    if (stage === 'rings' && !document.activeElement?.value) document.activeElement?.blur();
  }
  draw();
  if (isAtRisk) cutShort(field);
  if (!openCustomer(desk)) notice(say('window_blocked'), true);
}

/** The change that follows the call, in words: the exchange says `sign-out`, or `pause: lunch`. */
function followed(pending) {
  if (!pending) return '';
  const what = pending === 'sign-out' ? say('key_sign_out') : pending.replace(/^pause/, say('key_pause'));
  return say('then', { what });
}

function draw() {
  byId('who').textContent = [desk.name, desk.extension].filter(Boolean).join(' · ');
  const why = stage === 'paused' ? desk.reason : '';
  byId('state').textContent = [say(`stage_${stage}`), why, followed(desk.pending)].filter(Boolean).join(' · ');
  document.body.dataset.stage = stage;
  const queue = ({ name, title, waiting, longest_wait_ms: longest }) =>
    `${title || name}: ${waiting ? say('waiting', { n: waiting, time: clock(longest) }) : 0}`;
  byId('queues').textContent = (desk.queues ?? []).map(queue).join(' · ');
  const caller = desk.card?.customer?.name || (desk.call?.with ?? desk.call?.from);
  document.title = stage === 'rings' ? `☎ ${caller}` : `${say(`stage_${stage}`)} · Strowger`;
  // The case first: keys and card show what can be done with it.
  drawTalk(desk);
  drawCases(desk);
  drawKeys();
  drawMissing(desk);
  drawLead(desk);
  drawWork(desk, stage, give);
  drawReviews(desk);
  drawMessages();
  tick();
}

function drawKeys() {
  const all = keysOf(desk);
  const keys = all.filter(({ place }) => !place);
  const namesOf = (some) => some.map(({ name }) => name);
  drawCard(desk, { dial: dialCard, choose: chooseCustomer, keys: namesOf(all), press: pressNamed });
  show(byId('keys'), namesOf(keys), () =>
    keys.map((key) => {
      const letter = key.letters[0] === ' ' ? say('space') : key.letters[0];
      return el('button', { class: key.name, click: () => press(key) }, el('kbd', {}, letter), say(`key_${key.name}`));
    }),
  );
}

function drawMessages() {
  const seen = sessionStorage.getItem('seen') ?? '';
  const unseen = (desk.messages ?? []).filter(({ at }) => at > seen);
  show(byId('messages'), unseen, () => {
    if (!unseen.length) return null;
    const close = () => {
      sessionStorage.setItem('seen', unseen.map(({ at }) => at).sort().pop());
      drawMessages();
    };
    const lines = unseen.map(({ from, text }) => el('p', {}, el('strong', {}, from), ` ${text}`));
    return [...lines, el('button', { click: close }, el('kbd', {}, 'm'), say('read'))];
  });
}

/** Shows everything that changes with the clock. */
function tick() {
  if (!desk) return;
  const now = Date.now() + ahead;
  const since = Date.parse(desk.call?.since_at ?? desk.since_at);
  // The agent may call somebody before the time after a call is over.
  const left = stage === 'wrap_up' && desk.wrap_up ? Date.parse(desk.wrap_up.ends_at) - now : null;
  byId('timer').textContent = left === null ? clock(now - since) : say('left', { time: clock(left) });
  const silence = Date.now() - heardAt;
  const isSilent = silence >= STALE_MS + LOOK_MS;
  byId('trouble').hidden = !isSilent && !desk.no_new_calls;
  byId('trouble').textContent = isSilent ? say('silent_for', { time: clock(silence) }) : say('no_new_calls');
}

/**
 * True for a key that may be part of a text, since it follows a letter that is none within a second: the field may just
 * have gone with its call. It does nothing before it is pressed once more, without haste and without another key between.
 */
function isTyped(name, letter) {
  const now = Date.now();
  const isSure = doubted.name === name && now - doubted.at >= TWICE_MS;
  if (now - typedAt >= TYPING_MS || isSure) return false;
  // Somebody in a hurry presses it again and again: the first time counts.
  if (doubted.name !== name) doubted = { name, at: now };
  typedAt = now;
  const key = letter === ' ' ? say('space') : letter;
  const what = letter === name ? say('this_key') : say(`key_${name}`);
  notice(say('press_again', { key, what }));
  return true;
}

function keyDown(event) {
  const { key, target } = event;
  if (event.isComposing || target.matches('input, textarea')) {
    // With these the agent leaves the text.
    const isEnd = key === 'Escape' || (key === 'Enter' && !target.matches('textarea'));
    typedAt = isEnd && !event.isComposing ? 0 : Date.now();
    doubted = NO_DOUBT;
  }
  if (!desk || event.repeat || event.isComposing || event.ctrlKey || event.metaKey || event.altKey) return;
  if (document.querySelector('dialog')) return;
  if (target.matches('input, textarea')) {
    if (key === 'Escape' || (key === 'Enter' && target.matches('.typed'))) {
      target.blur();
      typedAt = 0;
    }
    return;
  }
  if (isCutShort) {
    if (['Enter', 'Escape'].includes(key)) goOn();
    else if (key.length === 1) notice(say('cut_short'), true);
    if (key.length === 1) event.preventDefault();
    return;
  }
  if (target.matches('button, a, summary') && [' ', 'Enter'].includes(key)) return;
  const fields = { n: ['note', 'case-note'], f: ['question'] }[key] ?? [];
  const field = fields.map(byId).find((one) => !one.closest('[hidden]'));
  const digit = /^[1-9]$/.test(key) ? Number(key) - 1 : null;
  const found = keysOf(desk).find(({ letters }) => letters.includes(key));
  if ((found?.name ?? key) !== doubted.name) doubted = NO_DOUBT;
  // A digit of a text chooses nothing either.
  if (!found && digit !== null && isTyped(key, key)) {
    event.preventDefault();
    return;
  }
  if (found) {
    const isSlip = found.name === 'hang_up' && key === ' ' && Date.now() - stageAt < SLIP_MS;
    if (!isSlip && !isTyped(found.name, found.letters[0])) press(found);
  } else if (field) field.focus();
  else if (digit !== null && !desk.call && stage !== 'wrap_up') pickCase(digit);
  else if (digit !== null && stage === 'wrap_up') chooseOutcome(desk, digit, give);
  else if (digit !== null) chooseStep(desk, digit, give);
  else if (key === 'Escape' && stage === 'wrap_up') leaveOutcome(desk, give);
  else if (key === 'm' && !byId('messages').hidden) byId('messages').querySelector('button')?.click();
  else {
    if (key.length === 1) typedAt = Date.now();
    return;
  }
  event.preventDefault();
}

/** Hands a clicked number to the tab in which the agent is logged in. False if there is none. */
async function handOver(number) {
  const callThere = sessionStorage.getItem('token') ? null : await otherTab();
  if (!callThere) return false;
  if (await mayCall(number)) callThere(number);
  document.body.replaceChildren(el('p', {}, say('close_tab')));
  window.close();
  return true;
}

async function start() {
  sayAll();
  const number = clickedNumber();
  if (number && (await handOver(number))) return;
  const texts = { title: say('login_title'), help: say('login_help') };
  const token = await login(texts, (given) => new Link(given).read('/v1/desk'));
  const moved = (node) => notice(say('moved', { node: new URL(node).hostname }));
  link = new Link(token, { changed: look, moved });
  const learn = () => link.learnNodes().catch(() => {});
  byId('desk').hidden = false;
  byId('language').addEventListener('click', changeLanguage);
  byId('log-out').addEventListener('click', logOut);
  byId('take-numbers').hidden = !('registerProtocolHandler' in navigator);
  byId('take-numbers').addEventListener('click', takeLinks);
  const read = (path) => link.read(path);
  // Nobody waits for this count, and nobody misses a single one.
  startWork(give, read, (question) => link.command({ type: 'faq_opened', question }).catch(() => {}));
  startTalk(save);
  startMissing(save);
  byId('missing-confirm').addEventListener('click', () => pressNamed('confirm'));
  startLead(save, read);
  startCases(link, notice);
  startPhone(() => link.make('/v1/desk/phone'));
  document.addEventListener('keydown', keyDown);
  // After a click the blank belongs to the call again, not to the button.
  document.addEventListener('click', (event) => event.detail && event.target.closest('button')?.blur());
  document.addEventListener('click', goOn);
  takeFromTabs(call);
  await look();
  learn();
  link.follow();
  setInterval(look, LOOK_MS);
  setInterval(learn, LEARN_MS);
  setInterval(tick, 500);
  if (number && (await mayCall(number))) call(number);
}

start();
