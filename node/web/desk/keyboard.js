// Keyboard shortcuts. The first typed character is indistinguishable from a single-key shortcut, so they need a
// modifier unless the agent opts out. Typed text does not press the focused button either.

import { say } from '../say.js';
import { available, perform } from './actions.js';
import { selectCase } from './cases.js';
import { isDialogOpen } from './dialog.js';
import { selectedThread } from './inbox.js';
import { selectAnswer, selectThreadAnswer } from './script.js';
import { keyName, modifiedKey, shortcutMode } from './shortcuts.js';
import { stageOf } from './stage.js';
import { inform, store, warn } from './store.js';
import { leaveOutcomeGroup, selectOutcome } from './wrap-up.js';
/** @import { Desk } from './types.js' */

const FIELDS = 'input, textarea, select';
const CONTROLS = 'button, a, summary, audio';
const PAUSE_MS = 5000;

/** The agent has started typing. No pause resets this: only a click, Tab, Esc, a shortcut or submitting its field. */
let isTyping = false;
let typedAt = 0;

/** True while moving the focus to a field would send the remaining keystrokes there. */
export const isMidText = () => isTyping && Date.now() - typedAt < PAUSE_MS;

export function installShortcuts() {
  const options = { capture: true };
  document.addEventListener('keydown', onKeyDown, options);
  // Firefox presses a button when Space is released, even if the keydown was cancelled.
  document.addEventListener('keyup', (event) => isTyping && event.key === ' ' && focused(CONTROLS) && event.preventDefault(), options);
  document.addEventListener('beforeinput', ({ data }) => (isTyping ||= Boolean(data)), options);
  // After the mouse has been on a button, Space must not press it.
  document.addEventListener('pointerup', () => isDialogOpen() || focused('button')?.blur(), options);
  document.addEventListener('click', (event) => {
    const button = event.target instanceof Element && event.target.closest('button');
    isTyping = false;
    if (!button || button.closest('dialog')) return;
    if (event.detail) button.blur();
    // The second half of a double click would hit whichever control has replaced the first.
    if (event.detail > 1) event.stopPropagation();
  }, options);
}

/** @param {string} selector */
function focused(selector) {
  const element = document.activeElement;
  return element instanceof HTMLElement && element.matches(selector) ? element : null;
}

/** Call this when the focused field may vanish, while the render is pending. @param {boolean} isRinging */
export function guardTyping(isRinging) {
  const field = focused(FIELDS);
  if (!field) return;
  const hasText = 'value' in field && field.value;
  // An empty search box must not swallow the Space that answers.
  if (isRinging && !hasText && shortcutMode() === 'single' && field.closest('#tool')) field.blur();
  queueMicrotask(() => {
    if (document.activeElement === field || field.isConnected) return;
    isTyping = true;
    if (hasText) warn(say('cut_short'));
  });
}

/** @param {KeyboardEvent} event */
function onKeyDown(event) {
  const [{ desk }, { key }, shortcut] = [store, event, modifiedKey(event)];
  typedAt = Date.now();
  if (!desk || event.isComposing) return;
  if (key === 'Tab' || key === 'Escape') isTyping = false;
  if (shortcut && shortcutMode() !== 'off' && !isDialogOpen()) return onShortcut(event, desk, shortcut);
  const field = focused(FIELDS);
  if (field) return onFieldKey(key, field);
  if (key === 'Escape' && !isDialogOpen() && stageOf(desk) === 'wrap_up') return leaveOutcomeGroup(desk);
  if (key === 'Enter' || (key.length === 1 && !event.ctrlKey && !event.metaKey && !event.altKey)) onBareKey(event, desk);
}

/** @param {KeyboardEvent} event */
function swallow(event) {
  event.preventDefault();
  event.stopPropagation();
}

/** @param {KeyboardEvent} event @param {Desk} desk @param {string} key */
function onShortcut(event, desk, key) {
  const run = binding(desk, key);
  // If the caller has just hung up, Answer must not send a half-written reply.
  if (run || key === ' ') swallow(event);
  if (!run || event.repeat) return;
  isTyping = false;
  run();
}

/** @param {string} key @param {HTMLElement} field */
function onFieldKey(key, field) {
  const isEnd = key === 'Escape' || (key === 'Enter' && !field.matches('textarea'));
  if (!isEnd) return;
  isTyping = false;
  if (!isDialogOpen() && (key === 'Escape' || field.matches('.autosaved'))) field.blur();
}

/** A character or Enter outside any field. @param {KeyboardEvent} event @param {Desk} desk */
function onBareKey(event, desk) {
  const { key } = event;
  const presses = isDialogOpen() && /\d/.test(key) || (key === ' ' || key === 'Enter') && focused(CONTROLS);
  const run = shortcutMode() === 'single' && !isDialogOpen() && !selectedThread() && binding(desk, key);
  if (!presses && !run) {
    const action = !isTyping && !isDialogOpen() && shortcutMode() === 'modifier' && available(desk).find((candidate) => candidate.key === key);
    if (action) hint(say('shortcut_hint', { key: keyName(key), what: say(`key_${action.name}`) }));
    isTyping ||= key !== ' ' && key !== 'Enter';
  } else if (isTyping || event.repeat) {
    swallow(event);
    if (isTyping) hint(say('stray_typing'));
  } else if (run && !presses) {
    event.preventDefault();
    run();
  }
}

/** @param {string} text */
const hint = (text) => store.notice.isError || inform(text);

/** What a key does now, if anything. @param {Desk} desk @param {string} key @returns {(() => unknown) | null} */
function binding(desk, key) {
  const action = available(desk).find((candidate) => candidate.key === key);
  if (action) return () => perform(desk, action);
  if (!/^[1-9]$/.test(key)) return null;
  const [thread, index] = [selectedThread(), Number(key) - 1];
  if (thread) return () => selectThreadAnswer(thread, index);
  if (stageOf(desk) === 'wrap_up') return () => selectOutcome(desk, index);
  return () => (desk.call ? selectAnswer : selectCase)(desk, index);
}
