// Shared components. Interpolated values become text nodes or attributes, never markup.

import { current, selectLanguage } from '../language.js';
import { navigationLinks } from '../navigation.js';
import { say } from '../say.js';
import htm from '../vendor/htm.js';
import icons from '../vendor/lucide.js';
import { h } from '../vendor/preact.js';
import { ariaKey, keyName } from './shortcuts.js';

export const html = htm.bind(h);

/** Joins the non-empty parts of a line. @param {unknown[]} parts */
export const joined = (...parts) => parts.filter(Boolean).join(' · ');

/** An event handler that receives the field's value. @param {(value: string) => unknown} handler */
export const withValue = (handler) => (/** @type {{currentTarget: HTMLInputElement}} */ event) =>
  handler(event.currentTarget.value);

/** A submit handler. @param {() => unknown} handler */
export const submitting = (handler) => (/** @type {Event} */ event) => {
  event.preventDefault();
  handler();
};

/** The shortcut of a list item. @param {number} index */
export const digit = (index) => (index < 9 ? String(index + 1) : undefined);

/** @param {string} name */
export const Icon = (name) =>
  html`<svg viewBox="0 0 24 24" aria-hidden="true">${icons[name].map(([tag, props]) => h(tag, props))}</svg>`;

/** @param {string | undefined} key @param {boolean} [isBare] It needs no modifier. */
export const Key = (key, isBare) => key && html`<kbd aria-hidden="true">${isBare ? key : keyName(key)}</kbd>`;

/**
 * @param {string} label
 * @param {() => unknown} onClick
 * @param {{id?: string, icon?: string, key?: string, isBare?: boolean, tone?: string, pressed?: boolean}} options
 */
export const Button = (label, onClick, { id, icon, key, isBare, tone, pressed } = {}) => html`
  <button type="button" key=${id} id=${id} class=${tone} aria-pressed=${pressed}
    aria-keyshortcuts=${key && !isBare ? ariaKey(key) : key} onClick=${onClick}>
    ${icon && Icon(icon)}<span>${label}</span>${Key(key, isBare)}
  </button>`;

/** @param {string} icon @param {string} label @param {() => unknown} onClick @param {string} [id] */
export const IconButton = (icon, label, onClick, id) =>
  html`<button type="button" id=${id} class="icon" title=${label} aria-label=${label} onClick=${onClick}>${Icon(icon)}</button>`;

/** @param {{text: string, isError: boolean}} notice @param {() => unknown} dismiss */
export const Notice = ({ text, isError }, dismiss) => html`
  <div id="notice" role="alert">
    ${text && html`
      <p class=${isError ? 'error' : ''}>
        ${isError && Icon('triangle-alert')}<span>${text}</span>${IconButton('x', say('key_dismiss'), dismiss)}
      </p>`}
  </div>`;

/** The brand, and the links to the role's pages. @param {string} role */
export const Navigation = (role) => html`
  <span class="brand">Strowger</span>
  <nav aria-label=${say('navigation')}>
    ${navigationLinks(role).map(({ label, attributes }) => html`<a ...${attributes}>${label}</a>`)}
  </nav>`;

/** @param {() => unknown} redraw Runs after a change, and after a failure resets the selection. @param {{node: string}} link */
export const LanguageSelect = (redraw, link) => html`
  <select id="language" aria-label=${say('language')} value=${current.code}
    onChange=${withValue((code) => selectLanguage(code, link.node).then(redraw, redraw))}>
    ${Object.entries(current.names).map(([code, name]) => html`<option value=${code} lang=${code}>${name}</option>`)}
  </select>`;

/** A titled card. @param {string} id @param {string} title @param {unknown} body @param {unknown} [aside] */
export const Panel = (id, title, body, aside) => html`
  <section key=${id} id=${id} class="panel">
    <div class="panel-head"><h2>${title}</h2>${aside}</div>
    ${body}
  </section>`;

/** @param {string} status */
export const SaveStatus = (status) => html`<span class="dim small" role="status">${status}</span>`;

/**
 * A labelled input that blurs on Enter.
 * @param {string} id @param {string} label @param {string} value
 * @param {(value: string) => unknown} onInput @param {object} attributes
 */
export const Field = (id, label, value, onInput, attributes = {}) => html`
  <label class="field">
    <span>${label}</span>
    <input id=${id} class="autosaved" autocomplete="off" value=${value} onInput=${withValue(onInput)} ...${attributes} />
  </label>`;

/**
 * @param {string} id @param {string} label @param {string} value
 * @param {(value: string) => unknown} onInput @param {object} attributes
 */
export const SearchBox = (id, label, value, onInput, attributes = {}) => html`
  <input id=${id} key=${id} aria-label=${label} placeholder=${label} autocomplete="off" maxlength="100" value=${value}
    onInput=${withValue(onInput)} ...${attributes} />`;

/**
 * @param {string} id @param {string} label @param {string} value @param {(value: string) => unknown} onChange
 * @param {string[][]} options Values with their labels. @param {object} attributes
 */
export const Select = (id, label, value, onChange, options, attributes = {}) => html`
  <label class="field">
    <span>${label}</span>
    <select id=${id} value=${value} onChange=${withValue(onChange)} ...${attributes}>
      ${options.map(([option, text]) => html`<option key=${option} value=${option}>${text}</option>`)}
    </select>
  </label>`;

/** @param {string} icon @param {string} text */
export const Empty = (icon, text) => html`<p class="empty">${Icon(icon)}${text}</p>`;

/** @param {string} text */
export const Failure = (text) => text && html`<p class="callout error" role="alert">${text}</p>`;

/** The text of a list item. @param {unknown} title @param {unknown[]} details */
export const Lines = (title, ...details) => html`
  <span class="lines"><strong>${title}</strong>${details.map((line) => line && html`<small>${line}</small>`)}</span>`;

/** Labelled values. @param {[string, unknown][]} pairs */
export const Facts = (pairs) => pairs.length > 0 && html`
  <dl class="facts">
    ${pairs.map(([name, value]) => html`
      <div class=${String(value).length > 12 ? 'wide' : ''}><dt>${name}</dt><dd>${value}</dd></div>`)}
  </dl>`;

/** Initials, or an icon for a number. @param {string} name @param {string} [icon] @param {string | null} [presence] */
export function Avatar(name, icon, presence) {
  const initials = name.match(/(?<=^|\s)\p{L}/gu)?.slice(0, 2).join('').toUpperCase();
  return html`
    <span class="avatar" aria-hidden="true">
      ${icon || !initials ? Icon(icon ?? 'phone') : initials}${presence && html`<i class="dot" data-state=${presence} />`}
    </span>`;
}
