// Gives an extension's softphone to one tab of the browser. A Web Lock ends with its tab, even in a crash.

import { sleep } from '../link.js';

/** A reloading tab has this long to take the softphone back, before another tab takes over. */
const RELOAD_MS = 6000;

/** @param {string} extension */
const lockName = (extension) => `softphone ${extension}`;

/**
 * Resolves to the function that releases the lock, or to null if another tab holds it.
 * @param {string} extension @param {boolean} steal @param {() => void} onStolen
 * @returns {Promise<(() => void) | null>}
 */
export const acquire = (extension, steal, onStolen) => new Promise((resolve) => {
  /** @param {Lock | null} lock */
  const hold = (lock) => (lock ? new Promise((release) => resolve(() => release(null))) : resolve(null));
  navigator.locks.request(lockName(extension), steal ? { steal } : { ifAvailable: true }, hold)
    // A frame without storage has no locks either.
    .catch((error) => (error.name === 'SecurityError' ? resolve(() => {}) : onStolen()));
});

/** Resolves once the tab that holds the lock has gone, and has had time to return. @param {string} extension */
export async function released(extension) {
  await navigator.locks.request(lockName(extension), () => {}).catch(() => {});
  await sleep(RELOAD_MS);
}
