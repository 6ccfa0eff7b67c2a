// The recording's player, and its waveform with a lane for each channel.

import { Button, Failure, Icon, html, withValue } from '../desk/ui.js';
import { clock, say } from '../say.js';
import { attempt, onOpen, redraw, store } from './store.js';
/** @import { Review } from './types.js' */

const BARS = 200;
const SKIP_MS = 5000;
const SPEEDS = [1, 1.25, 1.5, 2, 0.75];
/** The node's WAV files have a fixed header, then 16-bit stereo frames. */
const WAV = { byteRateAt: 28, lengthAt: 40, dataAt: 44 };
/** Quiet recordings are amplified on screen, but line noise is not. */
const PEAK_MIN = 2000;

const audio = new Audio();
/** @type {{lanes: string[], lengthMs: number} | null} */
let waveform = null;
let hasFailed = false;

export const positionMs = () => Math.round(audio.currentTime * 1000);
export const isLoaded = () => waveform !== null;

/** @param {number} ms */
function seek(ms) {
  audio.currentTime = Math.max(0, ms) / 1000;
  redraw();
}

// A pause right after it rejects the promise. Real failures arrive as error events.
const play = () => audio.play().catch(() => {});
const toggle = () => (audio.paused ? play() : audio.pause());

/** @param {number} ms */
export function playFrom(ms) {
  if (!waveform) return;
  seek(ms);
  play();
}

export function installPlayer() {
  onOpen.push(load);
  for (const name of ['timeupdate', 'play', 'pause', 'ratechange']) audio.addEventListener(name, () => redraw());
  audio.addEventListener('error', () => redraw({ error: say('qa_audio_failed') }));
  /** @type {Record<string, () => unknown>} */
  const shortcuts = {
    k: toggle,
    j: () => seek(positionMs() - SKIP_MS),
    l: () => seek(positionMs() + SKIP_MS),
    c: () => document.getElementById('comment')?.focus(),
  };
  addEventListener('keydown', (event) => {
    const isTyping = /** @type {Element} */ (event.target).matches('textarea, select, input:not([type])');
    if (!waveform || isTyping || event.ctrlKey || event.metaKey || event.altKey || !shortcuts[event.key]) return;
    event.preventDefault();
    shortcuts[event.key]();
  });
}

/** @param {Review | null} review */
async function load(review) {
  URL.revokeObjectURL(audio.src);
  audio.removeAttribute('src');
  audio.load();
  [waveform, hasFailed] = [null, false];
  if (!review?.playable) return;
  const isOpen = () => store.review?.id === review.id;
  const succeeded = await attempt(async () => {
    const file = await store.link.download(`/v1/reviews/${review.id}/audio`);
    const bytes = await file.arrayBuffer();
    if (isOpen()) [waveform, audio.src] = [analyse(bytes), URL.createObjectURL(file)];
  });
  if (isOpen()) hasFailed = !succeeded;
  redraw();
}

/** Each channel's peaks as an SVG path. @param {ArrayBuffer} bytes */
function analyse(bytes) {
  const header = new DataView(bytes);
  const length = header.getUint32(WAV.lengthAt, true);
  const samples = new Int16Array(bytes, WAV.dataAt, length / 2);
  const peaks = [new Uint16Array(BARS), new Uint16Array(BARS)];
  for (let index = 0; index < samples.length; index += 1) {
    const lane = peaks[index % 2];
    const bar = Math.floor((index * BARS) / samples.length);
    lane[bar] = Math.max(lane[bar], Math.abs(samples[index]));
  }
  const loudest = Math.max(PEAK_MIN, ...peaks[0], ...peaks[1]);
  const lanes = peaks.map((lane, channel) => Array.from(lane, (peak, bar) => {
    const height = Math.max(1, (peak / loudest) * 40);
    return `M${bar + 0.5} ${25 + 50 * channel - height / 2}v${height}`;
  }).join(''));
  return { lanes, lengthMs: (length * 1000) / header.getUint32(WAV.byteRateAt, true) };
}

function nextSpeed() {
  audio.defaultPlaybackRate = SPEEDS[(SPEEDS.indexOf(audio.playbackRate) + 1) % SPEEDS.length];
  audio.playbackRate = audio.defaultPlaybackRate;
}

/** @param {Review} review */
export function Player(review) {
  if (!review.playable) return html`<p class="callout">${Icon('mic-off')}${say('qa_no_audio')}</p>`;
  if (hasFailed) return html`<div class="row">${Failure(say('qa_audio_failed'))}${Button(say('qa_retry'), () => load(review))}</div>`;
  if (!waveform) return html`<p class="empty" role="status">${say('qa_loading')}</p>`;
  const { lanes, lengthMs } = waveform;
  const x = (/** @type {number} */ ms) => `${Math.min(100, (100 * ms) / lengthMs)}%`;
  const now = positionMs();
  return html`
    <div id="waveform">
      <svg aria-hidden="true">
        <rect class="played" width=${x(now)} height="100%" />
        <svg viewBox="0 0 ${BARS} 100" preserveAspectRatio="none"><path class="customer" d=${lanes[0]} /><path class="agent" d=${lanes[1]} /></svg>
        ${review.comments.map(({ at_ms: at }) => at !== null && html`
          <g class="marker"><line x1=${x(at)} x2=${x(at)} y2="100%" /><circle cx=${x(at)} r="4" /></g>`)}
        <line x1=${x(now)} x2=${x(now)} y2="100%" />
      </svg>
      <input type="range" aria-label=${say('qa_position')} aria-valuetext=${clock(now)} max=${lengthMs} step="any" value=${now}
        onInput=${withValue((ms) => seek(Number(ms)))} />
    </div>
    <div class="row">
      ${Button(audio.paused ? say('play') : say('qa_pause'), toggle, { id: 'play', icon: audio.paused ? 'play' : 'pause', key: 'k', isBare: true, tone: 'main' })}
      ${Button('−5 s', () => seek(positionMs() - SKIP_MS), { key: 'j', isBare: true })}
      ${Button('+5 s', () => seek(positionMs() + SKIP_MS), { key: 'l', isBare: true })}
      <button title=${say('qa_speed')} onClick=${nextSpeed}>${audio.playbackRate}×</button>
      <span id="position">${clock(now)} / ${clock(lengthMs)}</span>
      <small class="legend customer">▲ ${say('qa_customer')}</small><small class="legend agent">▼ ${say('qa_agent')}</small>
    </div>`;
}
