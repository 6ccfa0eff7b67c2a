// The portal's DND, call forwarding and Follow Me settings.

import { attempt, inform, refresh, send, store } from '../desk/store.js';
import { Button, Field, Panel, html, submitting } from '../desk/ui.js';
import { say } from '../say.js';
/** @import { Portal } from '../desk/types.js' */

/** A form's unsaved edits. Only these are sent, so a change made on the phone meanwhile is kept. */
class Edits {
  /** @type {Record<string, string | boolean>} */
  values = {};

  /** @param {string} id of the form, and the prefix of its texts */
  constructor(id) {
    this.id = id;
  }

  /** @param {string} name @param {string | number} stored */
  field(name, stored) {
    const id = `${this.id}_${name}`;
    const attributes = typeof stored === 'number' ? { inputmode: 'numeric', pattern: '[0-9]{1,3}', required: true } : {};
    return Field(id, say(id), String(this.values[name] ?? stored), (text) => (this.values[name] = text), attributes);
  }

  /** @param {string} name @param {boolean} stored */
  checkbox(name, stored) {
    const id = `${this.id}_${name}`;
    const onChange = (/** @type {{currentTarget: HTMLInputElement}} */ event) => (this.values[name] = event.currentTarget.checked);
    return html`
      <label class="inline">
        <input id=${id} type="checkbox" checked=${this.values[name] ?? stored} onChange=${onChange} />${say(id)}
      </label>`;
  }

  /** @param {unknown} fields @param {(changes: object) => Promise<unknown>} request */
  form(fields, request) {
    const save = async () => {
      const sent = Object.entries(this.values);
      if (!(await attempt(() => request(Object.fromEntries(sent.map(([name, value]) => [name, parse(name, value)])))))) return;
      for (const [name, value] of sent) if (this.values[name] === value) delete this.values[name];
      inform(say('saved'));
      refresh();
    };
    return Panel(this.id, say(this.id), html`
      <form class="stack" onSubmit=${submitting(save)}>${fields}<p><button class="main">${say('save')}</button></p></form>`);
  }
}

/** @param {string} name @param {string | boolean} value */
function parse(name, value) {
  if (typeof value === 'boolean') return value;
  if (name === 'numbers') return value.split(/[,;，、]/).map((number) => number.trim()).filter(Boolean);
  return name.endsWith('_s') ? Number(value) : value.trim();
}

const forwarding = new Edits('forwarding');
const followMe = new Edits('follow_me');

/** @param {Portal} portal */
export const DndButton = ({ extension, do_not_disturb: pressed }) => Button(
  say('presence_dnd'),
  () => send({ type: 'extension_dnd', extension, on: !pressed }),
  { id: 'dnd', icon: pressed ? 'check' : 'ban', pressed },
);

/** @param {Portal} portal */
export const Forwarding = ({ extension, forwards, no_answer_ms: timeout }) => forwarding.form(html`
  <p class="dim small">${say('forwarding_hint')}</p>
  ${forwarding.field('always', forwards.always ?? '')}
  <div class="pair">
    ${['busy', 'unreachable', 'no_answer'].map((when) => forwarding.field(when, forwards[when] ?? ''))}
    ${forwarding.field('no_answer_s', timeout / 1000)}
  </div>`, (changes) => store.link.command({ type: 'extension_forward', extension, ...changes }));

/** @param {Portal} portal */
export const FollowMe = ({ extension, follow_me: stored }) => followMe.form(html`
  ${followMe.checkbox('enabled', stored.enabled)}
  ${followMe.field('numbers', stored.numbers.join(', '))}
  <div class="pair">${followMe.field('delay_s', stored.delay_s)}${followMe.field('ring_s', stored.ring_s)}</div>
  ${followMe.checkbox('confirm', stored.confirm)}`,
// New numbers would otherwise turn it on, although the box is not ticked.
(changes) => store.link.command({ type: 'extension_follow_me', extension, enabled: stored.enabled ? null : false, ...changes }));
