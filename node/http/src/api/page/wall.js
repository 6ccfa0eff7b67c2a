// The wallboard for a television. It only reads, with the token of a reader, and retries until that is revoked.
//
// /wall?goal=85&queues=main,sales shows these queues only, with another goal than the site has. With &bell=1 it
// rings when a queue comes into danger.

import { byId, el, show } from './dom.js';
import { Link, Refused, sleep } from './link.js';
import { login } from './login.js';
import { clock, say, sayAll, timeOfDay, useZone } from './say.js';

const LOOK_MS = 1000;
const LEARN_MS = 10_000; // How often it is asked which nodes there are.
const STALE_MS = 3000;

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

/** Never rounded up: 79.9 is not 80. */
const percent = (permille) => (permille === null ? '–' : `${Math.floor(permille / 10)}%`);

/** How a queue stands: 2 for danger, 1 if the goal is missed, 0 if all is well. */
function danger(queue, longest) {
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
  return ms < 300_000 ? say('wall_target', { level, seconds: ms / 1000 }) : say('wall_target_long', { level, time: clock(ms) });
}

/** Digital channels, as further queues. */
function channelRows({ channels = [] }) {
  const titles = {
    chat: say('wall_chat'), email: say('wall_email'), sms: say('wall_sms'), connector: say('wall_connector'), fax: say('wall_fax'),
  };
  const shown = channels.filter(({ queue }) => wanted?.includes(queue) ?? true);
  return shown.map((one) => ({ ...one, name: `${one.queue} · ${titles[one.channel]}` }));
}

function row(queue, now) {
  const longest = queue.waiting_since_at ? now - Date.parse(queue.waiting_since_at) : 0;
  const state = danger(queue, longest);
  const cells = [
    queue.waiting,
    queue.waiting ? clock(longest) : '–',
    queue.free ?? '–',
    percent(queue.half_hour?.sl_permille ?? null),
    percent(queue.today?.sl_permille ?? null),
    target(queue),
    queue.today?.offered ?? '–',
    queue.today?.abandoned ?? '–',
  ];
  // The mark says in black and white what the colour says.
  const name = `${'!'.repeat(state)} ${queue.name}`.trim();
  const line = el('tr', { class: ['', 'late', 'danger'][state] }, el('th', { scope: 'row' }, name));
  line.append(...cells.map((cell) => el('td', {}, String(cell))));
  return { line, state, waiting: queue.waiting, name: queue.name };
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
  return tiles.map(([name, value]) => el('div', {}, el('dt', {}, name), el('dd', {}, String(value))));
}

function draw(board) {
  const { at, timezone, queues } = board;
  useZone(timezone);
  const shown = queues.filter(({ name }) => wanted?.includes(name) ?? true);
  const now = Date.parse(at);
  ahead = now - Date.now();
  const rows = [...shown, ...channelRows(board)].map((queue) => row(queue, now));
  rows.sort((a, b) => b.state - a.state || b.waiting - a.waiting);
  byId('totals').replaceChildren(...totals(shown, board));
  byId('queues').replaceChildren(...rows.map(({ line }) => line));
  ring(rows.filter(({ state }) => state === 2).map(({ name }) => name));
  // The letters are as large as the number of queues allows.
  document.documentElement.style.setProperty('--rows', String(Math.max(1, rows.length)));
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
  tick();
  const ticking = setInterval(tick, LOOK_MS);
  let learnedAt = 0;
  for (;;) {
    try {
      draw(await link.read('/v1/board'));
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
