// The agent's work beside talking: notes, the outcome of a call, the script, and answers to questions.

import { byId, el, show } from './dom.js';
import { clock, say } from './say.js';
import { endTalk } from './talk.js';

const PAUSE_MS = 700; // A note is sent when nothing was typed for so long.
const AGAIN_MS = 3000; // One that was not taken is sent again after this time.
const ANSWERS_MAX = 30; // The exchange keeps so many answers of a script.
const READ_MS = 4000; // The first answer is open anyway. It counts as read after this time.

/** The call whose note is in the field. It stays the same until the agent has left the field. */
let noted = null;
/** The desk as it was shown last. */
let shown = null;
let isChanged = false;
let sending = 0;
/** The names chosen so far in the tree of outcomes, and the answers chosen in the script of a call. */
let outcome = [];
let way = { call: null, script: null, answers: [] };
/** Ends when the exchange has the last answer: the next one is sent after it. */
let told = Promise.resolve();

/** The place where this tab keeps a text that the exchange does not have yet, in case the page is loaded anew. */
const unsent = (call) => `note ${call}`;

/** The questions whose answers were opened in this search, and the time until the first one counts. */
const opened = new Set();
let opening = 0;

/**
 * Connects the fields. `give` gives a command and returns whether it was taken; `read` reads a path, and `count` counts
 * that the answer to a question was opened.
 */
export function startWork(give, read, count) {
  byId('note').addEventListener('input', () => {
    isChanged = true;
    byId('note-state').textContent = '…';
    sendLater(give, PAUSE_MS);
    sessionStorage.setItem(unsent(noted), byId('note').value);
  });
  byId('note').addEventListener('blur', () => shown?.call && drawNote(shown, give));
  let asking = 0;
  byId('question').addEventListener('input', () => {
    clearTimeout(asking);
    asking = setTimeout(() => answer(read, count), 250);
  });
}

function sendLater(give, ms) {
  clearTimeout(sending);
  sending = setTimeout(() => sendNote(give), ms);
}

/** The exchange has this note, or has not taken it. Then it is sent again. */
function answered(give, call, text, isTaken) {
  if (isTaken && sessionStorage.getItem(unsent(call)) === text) sessionStorage.removeItem(unsent(call));
  if (noted !== call || byId('note').value !== text) return;
  isChanged = !isTaken;
  byId('note-state').textContent = say(isTaken ? 'saved' : 'not_saved');
  if (!isTaken) sendLater(give, AGAIN_MS);
}

/** Sends a note. That of an earlier call is tried again here, since its field is gone. */
async function deliver(give, call, text, tries = 10) {
  const isTaken = await give({ type: 'note', call, text });
  answered(give, call, text, isTaken);
  if (!isTaken && noted !== call && tries) setTimeout(deliver, AGAIN_MS, give, call, text, tries - 1);
}

/** Sends the note now, if it was changed and is not sent yet. */
function sendNote(give) {
  clearTimeout(sending);
  if (noted && isChanged) deliver(give, noted, byId('note').value);
}

function drawNote(desk, give) {
  const call = desk.call?.id ?? null;
  shown = desk;
  // A note stays with its call until the agent leaves the field, also when the call is over or the next one is there.
  const isTyped = document.activeElement === byId('note');
  byId('note-earlier').hidden = !(isTyped && call && call !== noted);
  if (isTyped) return;
  byId('noting').hidden = !call;
  if (call === noted) return;
  sendNote(give);
  noted = call;
  const kept = sessionStorage.getItem(unsent(call));
  isChanged = kept !== null;
  if (isChanged) sendLater(give, PAUSE_MS);
  byId('note').value = kept ?? desk.call?.note ?? '';
  byId('note-state').textContent = '';
}

/** The outcomes to choose from next. */
function outcomes(desk) {
  const inside = (level, name) => level.find((one) => one.name === name)?.children ?? [];
  return outcome.reduce(inside, desk.outcomes?.tree ?? []);
}

/**
 * Takes an outcome. One that has no others below it is sent with everything that is written about the talk, and the
 * agent is free again. If the exchange refuses a part, it has written nothing, and all of it stays here.
 */
export async function chooseOutcome(desk, place, give) {
  const one = outcomes(desk)[place];
  if (!one) return;
  outcome = [...outcome, one.name];
  if (one.children?.length) {
    drawOutcomes(desk, true, give);
    return;
  }
  clearTimeout(sending);
  const [call, text, hasNote] = [noted, byId('note').value, isChanged];
  const note = hasNote ? text : null;
  const isTaken = await endTalk(call, { outcome: outcome.join('/'), note }, give);
  outcome = [];
  if (hasNote) answered(give, call, text, isTaken);
}

/** Goes back to the outcomes above. */
export function leaveOutcome(desk, give) {
  outcome = outcome.slice(0, -1);
  drawOutcomes(desk, true, give);
}

function drawOutcomes(desk, isWrapUp, give) {
  if (!isWrapUp) outcome = [];
  const list = isWrapUp ? outcomes(desk) : [];
  const taken = desk.wrap_up?.outcome;
  const title = say(desk.wrap_up?.awaits_outcome ? 'outcome_first' : 'outcome');
  show(byId('outcomes'), [outcome, list, taken, title], () => {
    if (!list.length) return null;
    const buttons = list.map(({ name, children }, place) =>
      el(
        'button',
        { click: () => chooseOutcome(desk, place, give) },
        el('kbd', {}, String(place + 1)),
        children?.length ? `${name} …` : name,
      ),
    );
    const back = outcome.length
      ? el('button', { click: () => leaveOutcome(desk, give) }, el('kbd', {}, 'Esc'), say('back'))
      : null;
    const path = outcome.length ? outcome.join(' / ') : taken?.replaceAll('/', ' / ');
    return [el('h2', {}, path ? `${title}: ${path}` : title), el('p', {}, buttons, back)];
  });
}

/** The answers chosen so far. When the page was loaded anew, the exchange knows them. */
function chosenIn({ call, script }) {
  if (way.call === call?.id && way.script === script?.name) return way.answers;
  return call?.scripts?.find((one) => one.script === script?.name)?.answers ?? [];
}

/** The step of the script at which the agent is: the first one, unless answers have led on. */
function present(desk) {
  const steps = desk.script?.steps ?? [];
  const lead = (now, answer) => {
    const choice = now?.choices?.find(({ label }) => label === answer);
    return steps.find(({ id }) => id === choice?.go) ?? now;
  };
  return chosenIn(desk).reduce(lead, steps[0]);
}

/** Follows a choice of the script. The way is written down with the call. */
export function chooseStep(desk, place, give) {
  const choice = present(desk)?.choices?.[place];
  if (!choice) return;
  const [call, script] = [desk.call?.id, desk.script.name];
  way = { call, script, answers: [...chosenIn(desk), choice.label] };
  drawScript(desk, give);
  const answers = way.answers.slice(0, ANSWERS_MAX);
  told = told.then(() => give({ type: 'script', call, script, answers }));
}

/** Shows the step of the script. After the call there is none, since the digits choose the outcome. */
function drawScript(desk, give) {
  const now = desk.call?.state === 'wrap_up' ? null : present(desk);
  show(byId('script'), now && [desk.call?.id, now], () => {
    if (!now) return null;
    const buttons = (now.choices ?? []).map(({ label }, place) =>
      el('button', { click: () => chooseStep(desk, place, give) }, el('kbd', {}, String(place + 1)), label),
    );
    return [el('h2', {}, desk.script.name), el('blockquote', {}, now.say), el('p', {}, buttons)];
  });
}

/** Counts an answer that the agent reads, once for each search. */
function countOnce(question, count) {
  if (opened.has(question)) return;
  opened.add(question);
  count(question);
}

async function answer(read, count) {
  const question = byId('question').value.trim();
  const path = `/v1/faq?limit=8&q=${encodeURIComponent(question)}`;
  const found = question ? await read(path).catch(() => null) : [];
  // A later question may have been answered already.
  if (question !== byId('question').value.trim()) return;
  clearTimeout(opening);
  if (!question) opened.clear();
  if (found?.length) opening = setTimeout(countOnce, READ_MS, found[0].question, count);
  show(byId('found'), [question, found], () => {
    if (!question) return null;
    if (!found) return el('p', { class: 'dim' }, say('no_contact'));
    if (!found.length) return el('p', { class: 'dim' }, say('nothing_found'));
    return found.map((one, place) => {
      // The click comes before the answer opens.
      const click = ({ target }) => {
        if (!target.closest('details').open) countOnce(one.question, count);
      };
      return el('details', { open: place === 0 }, el('summary', { click }, one.question), el('p', {}, one.answer));
    });
  });
}

function drawToday({ today }) {
  show(byId('today'), today, () => {
    if (!today) return null;
    const values = { calls: today.calls, mean: clock(today.mean_talk_ms ?? 0) };
    return el('p', {}, today.calls === 1 ? say('today_one', values) : say('today', values));
  });
}

export function drawWork(desk, stage, give) {
  drawNote(desk, give);
  drawOutcomes(desk, stage === 'wrap_up', give);
  drawScript(desk, give);
  drawToday(desk);
}
