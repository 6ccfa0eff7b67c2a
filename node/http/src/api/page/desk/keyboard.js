// Single-key shortcuts, with guards that keep stray typing from answering, declining or ending a call.

import { say } from '../say.js';
import { available, perform } from './actions.js';
import { selectCase } from './cases.js';
import { isDialogOpen } from './dialog.js';
import { selectedThread } from './inbox.js';
import { selectAnswer } from './script.js';
import { stageOf } from './stage.js';
import { inform, store, warn } from './store.js';
import { keyName } from './ui.js';
import { leaveOutcomeGroup, selectOutcome } from './wrap-up.js';
/** @import { Desk } from './types.js' */

/** A shortcut this soon after typed text may be part of it. */
const TYPING_MS = 1000;
/** A faster repetition may be a double letter, as in "add". */
const REPEAT_MS = 300;

let typedAt = 0;
/** The shortcut that awaits a second press. @type {{key: string, at: number} | null} */
let unconfirmed = null;
/** A field vanished with its call in the middle of a text. */
let isSuspended = false;

export const areShortcutsOn = () => localStorage.getItem('shortcuts') !== 'off';

export function installShortcuts() {
  document.addEventListener('keydown', onKeyDown, { capture: true });
  document.addEventListener('click', (event) => {
    const button = event.target instanceof Element && event.target.closest('button');
    resume();
    if (!button || button.closest('dialog')) return;
    // After a mouse click, Space answers the next call instead of pressing the button again.
    if (event.detail) button.blur();
    // The second half of a double click would hit whichever control has replaced the first.
    if (event.detail > 1) event.stopPropagation();
  }, { capture: true });
}

/** Call this when the call changes, while the render is pending. @param {boolean} isRinging */
export function guardTyping(isRinging) {
  const field = document.activeElement;
  const hasText = (field instanceof HTMLInputElement || field instanceof HTMLTextAreaElement) && field.value;
  // A finished search must not swallow the Space that answers.
  const isAbandoned = !hasText || (field.closest('#tool') && Date.now() - typedAt > TYPING_MS);
  if (isRinging && isAbandoned && field?.id !== 'reply' && field instanceof HTMLElement) field.blur();
  queueMicrotask(() => {
    if (!hasText || field.isConnected) return;
    isSuspended = true;
    warn(say('cut_short'));
  });
}

function resume() {
  if (isSuspended) inform('');
  isSuspended = false;
}

/** @param {KeyboardEvent} event */
function onKeyDown(event) {
  const { key, target } = event;
  if (!(target instanceof HTMLElement) || !store.desk) return;
  if (event.isComposing || target.matches('input, textarea, select')) return onFieldKey(event, target);
  if (event.repeat || event.ctrlKey || event.metaKey || event.altKey || isDialogOpen() || !areShortcutsOn()) return;
  if (isSuspended) {
    if (key === 'Enter' || key === 'Escape') resume();
    else if (key.length === 1) {
      warn(say('cut_short'));
      event.preventDefault();
    }
    return;
  }
  if (target.matches('button, a, summary, audio') && (key === ' ' || key === 'Enter')) return;
  if (dispatch(store.desk, key)) event.preventDefault();
  else if (key.length === 1 && key !== ' ') typedAt = Date.now();
}

/** @param {KeyboardEvent} event @param {HTMLElement} field */
function onFieldKey({ key, isComposing }, field) {
  const isEnd = !isComposing && (key === 'Escape' || (key === 'Enter' && !field.matches('textarea')));
  typedAt = isEnd ? 0 : Date.now();
  unconfirmed = null;
  if (isEnd && !isDialogOpen() && (key === 'Escape' || field.matches('.autosaved'))) field.blur();
}

/** False if the key is unassigned. @param {Desk} desk @param {string} key */
function dispatch(desk, key) {
  const action = available(desk).find((one) => one.key === key);
  const isWrapUp = stageOf(desk) === 'wrap_up';
  if (key.length === 1 && unconfirmed?.key !== key) unconfirmed = null;
  if (action) {
    if (action.isHarmless || isDeliberate(key, say(`key_${action.name}`))) perform(desk, action);
  } else if (/^[1-9]$/.test(key) && !selectedThread()) {
    const select = desk.call ? selectAnswer : selectCase;
    if (isDeliberate(key, say('this_key'))) (isWrapUp ? selectOutcome : select)(desk, Number(key) - 1);
  } else if (key === 'Escape' && isWrapUp) leaveOutcomeGroup(desk);
  else return false;
  return true;
}

/** Right after typed text, a shortcut needs a second, unhurried press. @param {string} key @param {string} what */
function isDeliberate(key, what) {
  const now = Date.now();
  if (now - typedAt >= TYPING_MS || (unconfirmed && now - unconfirmed.at >= REPEAT_MS)) return true;
  unconfirmed ??= { key, at: now };
  typedAt = now;
  inform(say('press_again', { key: keyName(key), what }));
  return false;
}
