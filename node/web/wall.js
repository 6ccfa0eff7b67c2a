// The wallboard for a television. It only reads, with the token of a reader, and retries until that is revoked.
//
// /wall?goal=85&queues=main,sales shows these queues only, with another goal than the site has. With &bell=1 it
// rings when a queue comes into danger. That needs a click first, or Chromium's
// --autoplay-policy=no-user-gesture-required. With `queues`, the service level tile is their mean, weighted by offered
// calls.
//
// To be legible across a room, names and figures have at least 31 px at 1920×1080. If the rows do not all fit, marked
// and waiting ones stay on screen, and at least three lines rotate through the rest every eight seconds. A lost
// connection is flagged after three seconds, and a revoked token clears the screen.

import { byId, el, show } from './dom.js';
import { Link, Refused, sleep } from './link.js';
import { login } from './login.js';
import { fillLanguages, fillNavigation } from './navigation.js';
import { clock, durationText, percent as exactPercent, say, sayAll, timeOfDay, useZone } from './say.js';

const LOOK_MS = 1000;
const LEARN_MS = 10_000; // How often it is asked which nodes there are.
const STALE_MS = 3000;
const PAGE_MS = 8000;
/** The rows that keep rotating, however many queues are in trouble. */
const ROTATING_ROWS = 3;

const wishes = new URLSearchParams(location.search);
const goalWished = 10 * Number(wishes.get('goal'));
const wanted = wishes.get('queues')?.split(',') ?? null;

/** The sound of the bell, if one is wished. */
const sound = wishes.get('bell') === '1' ? new AudioContext() : null;

let heardAt = Date.now();
/** How far the clock of the exchange is ahead of this computer's. */
let ahead = 0;
/** The queues that were in danger at the last look. */
let endangered = [];
let page = 0;
let turnedAt = performance.now();

/** Never rounded up: 79.9 is not 80. */
const percent = (permille) => exactPercent(permille && 10 * Math.floor(permille / 10));

/** How a queue stands: 2 for danger, 1 if the goal is missed, 0 if all is well. */
function danger(queue, longest) {
  if (queue.breaches?.length) return 2;
  const level = queue.half_hour?.sl_permille ?? null;
  const goal = goalWished || queue.sl_goal_permille;
  // Those for whom a phone rings have somebody.
  const left = queue.waiting - (queue.ringing ?? 0);
  if (left > 0 && !queue.free && longest > (queue.sl_target_ms ?? Infinity)) return 2;
  if (level === null || level >= goal) return 0;
  return level < goal - 200 ? 2 : 1;
}

/** Rings for queues that were not in danger before: two tones, a third of a second each. */
function ring(names) {
  const isNew = names.some((name) => !endangered.includes(name));
  endangered = names;
  if (!sound || !isNew) return;
  // Until somebody has clicked on the page, a browser may keep it silent.
  sound.resume().catch(() => {});
  for (const [place, frequency] of [880, 660].entries()) {
    const tone = new OscillatorNode(sound, { frequency });
    const begins = sound.currentTime + place / 3;
    tone.connect(sound.destination);
    tone.start(begins);
    tone.stop(begins + 1 / 3);
  }
}

function target({ sl_goal_permille: goal, sl_target_ms: ms }) {
  const level = percent(goalWished || goal);
  if (ms === null) return level;
  return say('wall_target', { level, time: durationText(ms) });
}

/** Digital channels, as further queues. */
function channelRows({ channels = [] }) {
  const titles = {
    chat: say('wall_chat'), email: say('wall_email'), sms: say('wall_sms'), connector: say('wall_connector'), fax: say('wall_fax'),
  };
  const shown = channels.filter(({ queue }) => wanted?.includes(queue) ?? true);
  return shown.map((one) => ({ ...one, name: `${one.queue} · ${titles[one.channel]}` }));
}

/** The longest of the waits that began at these times; 0 without any. */
const waited = (now, ...times) => Math.max(0, ...times.filter(Boolean).map((time) => now - Date.parse(time)));

const withChats = (calls, chats) => [String(calls + chats), ...(chats ? [el('small', {}, ` ${say('wall_chats', { chats })}`)] : [])];

/** Long names usually differ at the end, so the middle goes. */
const shorten = (name) => (name.length > 27 ? `${name.slice(0, 10)}…${name.slice(-16)}` : name);

function row(queue, now) {
  const longest = waited(now, queue.waiting_since_at, queue.chats_since_at);
  const state = danger(queue, waited(now, queue.waiting_since_at));
  const cells = [
    queue.waiting || queue.chats ? clock(longest) : '–',
    queue.free ?? '–',
    percent(queue.half_hour?.sl_permille ?? null),
    percent(queue.today?.sl_permille ?? null),
    target(queue),
    queue.today?.offered ?? '–',
    queue.today?.abandoned ?? '–',
  ];
  // The mark says in black and white what the colour says.
  const name = `${'!'.repeat(state)} ${shorten(queue.name)}`.trim();
  const line = el('tr', { class: ['', 'late', 'danger'][state] }, el('th', { scope: 'row', class: name.length > 16 ? 'long' : '' }, name));
  line.append(el('td', {}, ...withChats(queue.waiting, queue.chats ?? 0)), ...cells.map((cell) => el('td', {}, String(cell))));
  // Relative to the threshold, so that an hour-old e-mail does not outrank a caller.
  const lateness = queue.channel && !queue.sl_target_ms ? 0 : longest / (queue.sl_target_ms || 1);
  return { line, state, lateness, level: queue.half_hour?.sl_permille ?? 1000, name: queue.name };
}

/** The 30-minute service level. For a selection of queues, it is their mean by offered calls. */
function serviceLevel(shown, total) {
  if (!wanted) return total.half_hour?.sl_permille ?? null;
  const known = shown.map((queue) => queue.half_hour).filter((recent) => recent && recent.sl_permille !== null);
  const offered = known.reduce((sum, recent) => sum + recent.offered, 0);
  return offered ? known.reduce((sum, recent) => sum + recent.offered * recent.sl_permille, 0) / offered : null;
}

const tile = (name, tone, ...value) => el('div', { class: tone }, el('dt', {}, name), el('dd', {}, ...value));

/** The large tiles, which count calls and web chats. */
function headline(shown, total, now) {
  const [calls, chats] = ['waiting', 'chats'].map((field) => shown.reduce((sum, queue) => sum + (queue[field] ?? 0), 0));
  const longest = waited(now, ...shown.flatMap((queue) => [queue.waiting_since_at, queue.chats_since_at]));
  const level = serviceLevel(shown, total);
  const goal = goalWished || Math.min(...shown.map((queue) => queue.sl_goal_permille));
  const tone = (threshold, isLate) => {
    if (shown.some((queue) => queue.breaches?.includes(threshold))) return 'danger';
    return isLate ? 'late' : '';
  };
  const isStarved = shown.some((queue) => queue.waiting > queue.ringing && !queue.free);
  const isOverdue = shown.some((queue) => waited(now, queue.waiting_since_at) > queue.sl_target_ms);
  return [
    tile(say('wall_waiting'), tone('waiting', isStarved), ...withChats(calls, chats)),
    tile(say('wall_longest'), tone('wait', isOverdue), calls + chats ? clock(longest) : '–'),
    tile(say('wall_recent'), level !== null && level < goal ? 'late' : '', percent(level)),
  ];
}

/** Shows the rows that fit at the minimum font size. Those in trouble stay, and the rest rotate below them. */
function showPage(rows) {
  const [area, body] = [byId('rows'), byId('queues')];
  const height = area.clientHeight - area.querySelector('thead').offsetHeight - 2;
  const room = Math.max(ROTATING_ROWS, Math.floor(height / Math.max(28, 0.046 * innerHeight)));
  const pinned = Math.min(rows.filter(({ state, lateness }) => state || lateness).length, room - ROTATING_ROWS);
  const size = room - pinned;
  const pages = Math.max(1, Math.ceil((rows.length - pinned) / size));
  if (performance.now() - turnedAt >= PAGE_MS) [page, turnedAt] = [page + 1, performance.now()];
  if (page >= pages) page = 0;
  const visible = [...rows.slice(0, pinned), ...rows.slice(pinned + page * size).slice(0, size)];
  body.style.setProperty('--row', `${Math.max(28, Math.floor(height / Math.min(room, Math.max(3, rows.length))))}px`);
  body.replaceChildren(...visible.map(({ line }) => line));
  byId('page').textContent = pages > 1 ? say('wall_page', { page: page + 1, pages, marked: rows.filter(({ state }) => state).length }) : '';
}

/** Totals of the shown queues. Agents serve several queues, so their states cover the token's whole scope. */
function totals(shown, { total, agents }) {
  const sum = (value) => shown.reduce((all, { today }) => all + (today ? value(today) : 0), 0);
  const answered = sum((today) => today.answered);
  const tiles = [
    [say('wall_offered'), sum((today) => today.offered)],
    [say('wall_answered'), answered],
    [say('wall_gave_up'), sum((today) => today.abandoned)],
    [say('wall_asa'), answered ? clock(sum((today) => today.asa_ms * today.answered) / answered) : '–'],
    // `total.free` is 0 while any queue lacks an eligible agent.
    [say('wall_free'), total.free || agents.ready],
    [say('wall_busy'), total.busy],
    [say('wall_paused'), total.paused],
  ];
  return tiles.map(([name, value]) => tile(name, '', String(value)));
}

function draw(board) {
  const { at, timezone, queues } = board;
  useZone(timezone);
  const shown = queues.filter(({ name }) => wanted?.includes(name) ?? true);
  const now = Date.parse(at);
  ahead = now - Date.now();
  const rows = [...shown, ...channelRows(board)].map((queue) => row(queue, now));
  rows.sort((a, b) => b.state - a.state || b.lateness - a.lateness || a.level - b.level ||
    a.name.localeCompare(b.name, undefined, { numeric: true }));
  byId('headline').replaceChildren(...headline(shown, board.total, now));
  byId('totals').replaceChildren(...totals(shown, board));
  showPage(rows);
  ring(rows.filter(({ state }) => state === 2).map(({ name }) => name));
}

function tick() {
  byId('time').textContent = timeOfDay(Date.now() + ahead);
  const silence = Date.now() - heardAt;
  const data = silence > STALE_MS ? say('wall_stale', { time: clock(silence) }) : null;
  show(byId('trouble'), data, () => data);
}

async function start() {
  sayAll();
  const texts = { title: say('wall_title'), help: say('wall_help') };
  const token = await login(texts, (given) => new Link(given).read('/v1/board'));
  const link = new Link(token);
  byId('wall').hidden = false;
  fillLanguages(byId('language'));
  link.read('/v1/session').then(({ role }) => fillNavigation(byId('pages'), role), () => {});
  tick();
  const ticking = setInterval(tick, LOOK_MS);
  let learnedAt = 0;
  for (;;) {
    try {
      draw(await link.readLive('/v1/board'));
      heardAt = Date.now();
      if (heardAt - learnedAt > LEARN_MS) {
        await link.learnNodes();
        learnedAt = heardAt;
      }
    } catch (error) {
      // After any other failure, the next round tries the next node.
      if (error instanceof Refused && error.status === 401) break;
    }
    await sleep(LOOK_MS);
  }
  clearInterval(ticking);
  byId('figures').hidden = true;
  byId('time').hidden = true;
  show(byId('trouble'), 'revoked', () => say('wall_revoked'));
}

start();
