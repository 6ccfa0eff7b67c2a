// The modal dialog. There is one at a time, and its result is a promise that gives null on cancellation.

import { say } from '../say.js';
import { describe, redraw, warn } from './store.js';
import { Button, Failure, IconButton, digit, html, joined, submitting, withValue } from './ui.js';

/**
 * @typedef {object} Options
 * @property {boolean} [outlivesCall] It stays open when the current call ends.
 * @property {object} [owner] The conversation that it acts on.
 * @property {(event: KeyboardEvent) => void} [onKeyDown]
 */

/** @type {(Options & {title: string, body(): unknown, cancel(): void}) | null} */
let current = null;

export const isDialogOpen = () => current !== null;

/**
 * @template T
 * @param {string} title
 * @param {(close: (result: T | null) => void) => unknown} body
 * @param {Options} options
 * @returns {Promise<T | null>}
 */
export function openDialog(title, body, options = {}) {
  current?.cancel();
  return new Promise((resolve) => {
    /** @param {T | null} result */
    const close = (result) => {
      if (current !== dialog) return;
      current = null;
      // Closing, unlike removing, restores the focus.
      document.querySelector('dialog')?.close();
      redraw();
      resolve(result);
    };
    const dialog = { ...options, title, body: () => body(close), cancel: () => close(null) };
    current = dialog;
    redraw();
  });
}

/** Keeps a dialog from acting on the next call or covering its Answer button. @param {boolean} isRinging */
export function closeStaleDialog(isRinging) {
  if (isRinging || !(current?.outlivesCall || current?.owner)) current?.cancel();
}

/** @param {object} owner */
export function closeDialogOf(owner) {
  if (current?.owner === owner) current.cancel();
}

/**
 * A form that stays open, with the error, until `submit` succeeds.
 * @template T
 * @param {string} title @param {string} label @param {() => unknown} fields @param {() => Promise<T>} submit
 * @param {Options} options
 * @returns {Promise<T | null>}
 */
export function openForm(title, label, fields, submit, options) {
  let [isBusy, failure] = [false, ''];
  /** @param {(result: T) => void} close */
  const run = async (close) => {
    [isBusy, failure] = [true, ''];
    redraw();
    await submit().then(close, (error) => (failure = describe(error)));
    // An incoming call may have closed the form.
    if (failure && !current) warn(joined(title, failure));
    isBusy = false;
    redraw();
  };
  return openDialog(title, (close) => html`
    <form class="stack" onSubmit=${submitting(() => run(close))}>
      ${fields()}${Failure(failure)}
      <p><button id="submit" class="main" disabled=${isBusy}>${label}</button></p>
    </form>`, options);
}

/**
 * Offers choices by click or digit. The close button has the focus, so that Space or Enter chooses nothing.
 * @template T
 * @param {string} title @param {[string, T][]} choices @param {Options} options
 * @returns {Promise<T | null>}
 */
export function choose(title, choices, options = {}) {
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => {
    const button = document.getElementById(`choice-${event.key}`);
    if (button) event.preventDefault();
    button?.click();
  };
  return openDialog(title, (close) => html`
    <div class="choices">
      ${choices.map(([label, value], index) =>
        Button(label, () => close(value), { id: `choice-${index + 1}`, key: digit(index), isBare: true }))}
    </div>`, { ...options, onKeyDown });
}

/** @param {string} question @param {string} label */
export const confirm = (question, label) => choose(question, [[label, true]]);

/** Asks for a time such as `2026-11-24 09:00`. @param {string} title @param {string} initial */
export function askTime(title, initial) {
  let value = initial.replace(' ', 'T');
  return openDialog(title, (/** @type {(time: string | null) => void} */ close) => html`
    <form class="inline" onSubmit=${submitting(() => close(value.replace('T', ' ')))}>
      <input type="datetime-local" required autofocus aria-label=${title} value=${value}
        onInput=${withValue((text) => (value = text))} />
      <button class="main">${say('ok')}</button>
    </form>`);
}

/** @param {HTMLDialogElement | null} element */
const showModal = (element) => element?.showModal();

export const Dialog = () => current && html`
  <dialog key=${current} ref=${showModal} aria-labelledby="dialog-title" onCancel=${current.cancel}
    onClose=${current.cancel} onKeyDown=${current.onKeyDown}>
    <div class="panel-head">
      <h2 id="dialog-title">${current.title}</h2>${IconButton('x', say('close'), current.cancel)}
    </div>
    ${current.body()}
  </dialog>`;
