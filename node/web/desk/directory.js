// The directory with presence: a tab, and the dialog that picks a destination to dial, transfer to or consult.

import { say } from '../say.js';
import { openDialog } from './dialog.js';
import { Search } from './search.js';
import { POLL_MS, dial, redraw, send, store } from './store.js';
import { Avatar, Empty, Failure, IconButton, Lines, SearchBox, html, joined, submitting } from './ui.js';
/** @import { Desk, Destination, Directory } from './types.js' */

/** @type {Record<string, string | undefined>} */
const ICONS = { queue: 'users', group: 'users', ivr: 'grip', room: 'messages-square', number: 'phone' };

/** A consult needs a phone that rings; a queue or IVR would take the caller at once. @param {Destination} entry */
const isPhone = ({ kind }) => ['agent', 'extension', 'group'].includes(kind);

/**
 * The destinations that each purpose accepts.
 * @satisfies {Record<string, (entry: Destination) => boolean>}
 */
const ACCEPTS = {
  dial: ({ to }) => !to.startsWith('queue:'),
  transfer: () => true,
  consult: isPhone,
  conference: ({ kind }) => ['agent', 'extension'].includes(kind),
};
/** @typedef {keyof typeof ACCEPTS} Purpose */

/** @returns {Search<Directory>} */
const newSearch = () => new Search((text) => store.link.readLive(`/v1/desk/directory?q=${text}`));
export const directory = newSearch();

/** @param {Desk} desk @param {Purpose} purpose @param {string} to */
function reach({ call }, purpose, to) {
  if (purpose === 'dial') return dial(to);
  if (purpose === 'conference') return send({ type: 'call_join', call: call?.id, to });
  return send({ type: 'call_transfer', call: call?.id, to, consult: purpose === 'consult' });
}

/** Asks for a destination and calls it. @param {Desk} desk @param {Purpose} purpose */
export async function pickDestination(desk, purpose, text = '') {
  const picker = new Picker(purpose, text);
  const timer = setInterval(() => picker.search.isStale || picker.search.load(), POLL_MS);
  /** @type {string | null} */
  const to = await openDialog(say(`${purpose}_title`), (close) => picker.view(close), {
    outlivesCall: purpose === 'dial',
  });
  clearInterval(timer);
  if (to) await reach(desk, purpose, to);
}

class Picker {
  search = newSearch();
  /** The destination selected by arrow key. */
  #selected = '';
  /** The order in which the matches first appeared: a presence change must not move a row under the pointer. */
  #order = new Map();
  #purpose;

  /** @param {Purpose} purpose @param {string} text */
  constructor(purpose, text) {
    this.#purpose = purpose;
    this.search.text = text;
    this.search.load();
  }

  get #number() {
    return this.search.text.normalize('NFKC').replace(/[\s().-]/g, '').match(/^\+?[\d*#]+$/)?.[0];
  }

  /** @returns {Destination[]} */
  get #options() {
    const { result, isStale } = this.search;
    const entries = result?.entries.filter(ACCEPTS[this.#purpose]) ?? [];
    if (isStale) this.#order.clear();
    else {
      for (const { to } of entries) this.#order.set(to, this.#order.get(to) ?? this.#order.size);
      entries.sort((a, b) => this.#order.get(a.to) - this.#order.get(b.to));
    }
    const to = this.#number;
    return to && !entries.some((entry) => entry.to === to) ? [{ kind: 'number', name: to, to }, ...entries] : entries;
  }

  get #active() {
    const { text, isStale } = this.search;
    return this.#selected || this.#number || (text.trim() && !isStale ? this.#options[0]?.to : undefined);
  }

  /** @param {KeyboardEvent} event */
  #move(event) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step || event.isComposing) return;
    event.preventDefault();
    const index = this.#options.findIndex(({ to }) => to === this.#active) + step;
    this.#selected = this.#options[index]?.to ?? this.#selected;
    document.getElementById(`destination-${index}`)?.scrollIntoView({ block: 'nearest' });
    redraw();
  }

  /** @param {(to: string) => void} close */
  async #submit(close) {
    if (!this.#active && this.search.isStale) {
      // Enter came before the results, so the agent has not seen which match is first.
      await this.search.load();
      if (this.#options.length !== 1) return;
    }
    if (this.#active) close(this.#active);
  }

  /** @param {(to: string) => void} close */
  view(close) {
    const [options, active] = [this.#options, this.#active];
    const index = options.findIndex(({ to }) => to === active);
    /** @param {string} text */
    const type = (text) => {
      this.#selected = '';
      this.search.type(text);
    };
    return html`
      <form class="inline" onSubmit=${submitting(() => this.#submit(close))}>
        ${SearchBox('destination', say('directory_hint'), this.search.text, type, {
          autofocus: true,
          role: 'combobox',
          'aria-controls': 'destinations',
          'aria-expanded': options.length > 0,
          'aria-activedescendant': index < 0 ? undefined : `destination-${index}`,
          onKeyDown: this.#move.bind(this),
        })}
        <button class="main">${say(`key_${this.#purpose}`)}</button>
      </form>
      <ul id="destinations" class="list" role="listbox" aria-label=${say('tab_directory')} hidden=${!options.length}>
        ${options.map((entry, position) => html`
          <li key=${entry.to} id="destination-${position}" role="option" aria-selected=${position === index}
            onClick=${() => close(entry.to)}>${Entry(entry)}</li>`)}
      </ul>
      ${Footer(this.search, options.length)}`;
  }
}

/** @param {Destination} entry */
export function Entry({ kind, name, to, presence, waiting, ready }) {
  const details = joined(
    ICONS[kind] && say(`kind_${kind}`),
    presence && say(`presence_${presence}`),
    kind === 'queue' ? say(ready === null ? 'waiting' : 'queue_load', { n: waiting, waiting, ready }) : to !== name && to,
  );
  return [Avatar(name, ICONS[kind], presence), Lines(name, details)];
}

/** @param {Search<Directory>} search @param {number} count */
function Footer({ result, error }, count) {
  if (!result) return Failure(error);
  if (result.total > result.entries.length) return html`<p class="dim small">${say('more_matches')}</p>`;
  return !count && Empty('book-user', say('nothing_found'));
}

/** @param {Desk} desk */
export function DirectoryTab(desk) {
  const entries = directory.result?.entries ?? [];
  /** @param {Destination} entry @param {Purpose} purpose @param {string} command @param {string} icon */
  const button = (entry, purpose, command, icon) => desk.can.includes(command) && ACCEPTS[purpose](entry) &&
    IconButton(icon, `${say(`key_${purpose}`)}: ${entry.name}`, () => reach(desk, purpose, entry.to));
  return html`
    ${SearchBox('directory-search', say('directory_hint'), directory.text, (text) => directory.type(text))}
    <ul class="list">
      ${entries.map((entry) => html`
        <li key=${entry.to}>
          ${Entry(entry)}
          ${button(entry, 'dial', 'call_dial', 'phone')}
          ${button(entry, 'consult', 'call_transfer', 'messages-square')}
          ${button(entry, 'transfer', 'call_transfer', 'phone-forwarded')}
        </li>`)}
    </ul>
    ${Footer(directory, entries.length)}`;
}
