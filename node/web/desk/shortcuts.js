// The keyboard shortcut setting, and the names of shortcuts under it.

import { say } from '../say.js';

/** On a Mac, Option alone types characters. */
const IS_MAC = /Mac|iPad/.test(navigator.userAgent);

export const MODIFIER = IS_MAC ? '⌃⌥' : 'Alt+';
export const MODES = ['modifier', 'single', 'off'];
/** Unshifted and shifted characters of the US layout. @type {Record<string, string>} */
const SYMBOLS = { Slash: '/?', Equal: '=+', BracketRight: ']}', Digit1: '1!', Digit3: '3#', Digit8: '8*' };

export const shortcutMode = () => MODES.find((mode) => mode === localStorage.getItem('shortcuts')) ?? 'modifier';

/**
 * The shortcut of a key pressed with the modifier. Enter stands for Space, since Alt+Space opens the window's menu.
 * AltGr and the numeric keypad's Alt codes type characters.
 * @param {KeyboardEvent} event
 */
export function modifiedKey({ key, code, altKey, ctrlKey, metaKey, shiftKey }) {
  if (!altKey || ctrlKey !== IS_MAC || metaKey || key === ' ' || /^Numpad\d/.test(code)) return undefined;
  if (key === 'Enter') return ' ';
  // Option and non-Latin layouts give other characters, so those go by the key's position.
  const typed = /^[!-~]$/.test(key) ? key : SYMBOLS[code]?.[Number(shiftKey)] ?? /^(?:Key|Digit)(.)$/.exec(code)?.[1];
  return shiftKey ? typed?.toUpperCase() : typed?.toLowerCase();
}

/** @param {string} key */
const chord = (key) => (key === ' ' ? 'Enter' : key.replace(/[A-Z]/, 'Shift+$&').replace(/^[a-z]$/, (letter) => letter.toUpperCase()));

/** @param {string} key @returns {string} */
export function keyName(key) {
  if (key.length > 1) return key;
  if (shortcutMode() === 'single') return key === ' ' ? say('space') : key;
  return MODIFIER + chord(key);
}

/** The value of `aria-keyshortcuts`. @param {string} key */
export const ariaKey = (key) => (key.length > 1 ? key : `${IS_MAC ? 'Control+' : ''}Alt+${chord(key)}`);
