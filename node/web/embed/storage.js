// Some browsers deny a frame its storage along with third-party cookies. Memory then replaces it, until the next reload.

for (const name of /** @type {const} */ (['sessionStorage', 'localStorage'])) {
  try {
    window[name].getItem('token');
  } catch {
    // The items are own properties, as in a Storage.
    /** @type {Record<string, string>} */
    const items = Object.create({
      getItem: (/** @type {string} */ key) => (Object.hasOwn(items, key) ? items[key] : null),
      setItem: (/** @type {string} */ key, /** @type {unknown} */ value) => (items[key] = String(value)),
      removeItem: (/** @type {string} */ key) => delete items[key],
      clear: () => Object.keys(items).forEach((key) => delete items[key]),
    });
    Object.defineProperty(window, name, { value: items });
  }
}
