// The tabs beside the workspace: directory, customer search, history, voicemail and FAQ.

import { say } from '../say.js';
import { AgentHistoryTab, loadAgentHistory } from './agent-history.js';
import { CustomersTab, DialButton, clearCustomers } from './customers.js';
import { DirectoryTab, directory } from './directory.js';
import { FaqTab, faq } from './faq.js';
import { findThread, owned, selectedThread, threads } from './inbox.js';
import { focus, redraw } from './store.js';
import { Icon, html } from './ui.js';
import { VoicemailTab, stopPlayback, voicemail } from './voicemail.js';
/** @import { Desk } from './types.js' */

const PRESENCE_MS = 5000;

/** @type {Record<string, {icon: string, view(desk: Desk): unknown, load?(): unknown}>} */
const TABS = {
  directory: { icon: 'book-user', view: DirectoryTab, load: () => directory.load() },
  customers: { icon: 'user-search', view: CustomersTab },
  history: { icon: 'clock', view: (desk) => AgentHistoryTab(desk), load: () => loadAgentHistory() },
  voicemail: { icon: 'voicemail', view: (desk) => VoicemailTab((number) => DialButton(desk, number)), load: () => voicemail.load() },
  faq: { icon: 'book-open', view: FaqTab, load: () => faq.load() },
};

let active = 'directory';
/** It applies only beside a conversation, on a narrow screen. */
let isCollapsed = true;
let loadedAt = 0;
/** The agent's conversations at the last sync. @type {string[]} */
let threadIds = [];

/** @param {string} name @param {string} [field] The element to focus. */
export function openTab(name, field) {
  active = name;
  isCollapsed = false;
  stopPlayback();
  load();
  if (field) focus(field);
  redraw();
}

export function collapseTools() {
  isCollapsed = true;
  redraw();
}

function load() {
  loadedAt = Date.now();
  TABS[active].load?.();
}

/** Reloads the open tab when it may be out of date. @param {Desk} desk @param {Desk | null} previous */
export function syncTools(desk, previous) {
  const hasCallChanged = desk.call?.id !== previous?.call?.id;
  if (hasCallChanged && desk.call) {
    clearCustomers();
    stopPlayback();
  }
  // Rows are sorted by presence, and must not move under the pointer.
  const mayReorder = !document.hidden && !document.querySelector('#tool .list:hover');
  const isDue = {
    directory: mayReorder && (Date.now() - loadedAt >= PRESENCE_MS || desk.state !== previous?.state),
    history: (hasCallChanged && previous?.call) || threadIds.some((id) => !findThread(id)),
    voicemail: desk.new_voicemail !== previous?.new_voicemail,
  }[active];
  threadIds = [...threads.keys(), ...owned.keys()];
  if (isDue || !previous) load();
}

/** @param {KeyboardEvent} event */
function onArrow({ key }) {
  const names = Object.keys(TABS);
  const step = { ArrowRight: 1, ArrowLeft: names.length - 1 }[key];
  const next = step && names[(names.indexOf(active) + step) % names.length];
  if (next) openTab(next, `tab-${next}`);
}

/** @param {Desk} desk */
export const Tools = (desk) => html`
  <aside class="tools ${isCollapsed ? 'collapsed' : ''}" aria-label=${say('tools')}>
    <div role="tablist" onKeyDown=${onArrow}>
      ${Object.entries(TABS).map(([name, { icon }]) => html`
        <button id="tab-${name}" role="tab" aria-selected=${name === active} aria-controls="tool"
          tabindex=${name === active ? 0 : -1} onClick=${() => (name === active && !isCollapsed && selectedThread() ? collapseTools() : openTab(name))}>
          ${Icon(icon)}<span>${say(`tab_${name}`)}</span>
          ${name === 'voicemail' && Boolean(desk.new_voicemail) && html`<b class="badge">${desk.new_voicemail}</b>`}
        </button>`)}
    </div>
    <div id="tool" key=${active} role="tabpanel" tabindex="0" aria-labelledby="tab-${active}">
      ${TABS[active].view(desk)}
    </div>
  </aside>`;
