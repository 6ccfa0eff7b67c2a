// Elements for the pages. Texts from outside become text and never markup.

export const byId = (id) => document.getElementById(id);

/** Makes an element. Attributes that are functions are called on that event; others are set if not null. */
export function el(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  // A button without an event of its own sends its form.
  if (tag === 'button') element.type = attributes.click ? 'button' : 'submit';
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (value === true) element.setAttribute(name, '');
    else if (value !== null && value !== undefined && value !== false) element.setAttribute(name, value);
  }
  element.append(...children.flat().filter((child) => child !== null && child !== undefined));
  return element;
}

const shown = new WeakMap();

/**
 * Shows in `parent` what `make` returns, if `data` is not what was shown there last. A button under the
 * mouse stays the same element, so that no click is lost.
 */
export function show(parent, data, make) {
  const text = JSON.stringify(data) ?? '';
  if (shown.get(parent) === text) return;
  shown.set(parent, text);
  const made = [make()].flat().filter((child) => child !== null && child !== undefined);
  parent.replaceChildren(...made);
  parent.hidden = made.length === 0;
}
