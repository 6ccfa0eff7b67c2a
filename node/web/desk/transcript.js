// A conversation's messages. Chats stay scrolled to their end; an e-mail or fax opens at the top of its latest message.

import { current } from '../language.js';
import { dayAfter, say } from '../say.js';
import { h } from '../vendor/preact.js';
import { Bubble, authorOf } from './message.js';
import { hasFailed } from './message-log.js';
import { Button, Failure, html } from './ui.js';
/** @import { MessageLog } from './message-log.js' */
/** @import { MessageControls } from './types.js' */

const FIRST_LINES_PX = 200;

/** The last automatic scroll of each transcript. @type {WeakMap<Element, {seq: number, target: number, size: string, isPinned: boolean}>} */
const anchors = new WeakMap();

/** The message that a transcript opens at. @param {MessageLog} log */
const anchorOf = ({ chronological: messages, row }) => (row.reopened === 'bounce' && messages.filter(hasFailed).at(-1))
  || messages.filter(({ sender }) => sender === 'customer' || sender === 'agent').at(-1);

/** Follows new messages and resizing, unless the agent has scrolled elsewhere. @param {MessageLog} log @param {HTMLElement | null} list */
function scrollToLatest(log, list) {
  if (!list?.clientHeight) return;
  const [last, newest] = [anchors.get(list), log.chronological.filter(({ sender }) => sender !== 'automatic').at(-1)];
  const size = `${list.clientHeight} ${list.scrollHeight}`;
  if (!newest || (last?.seq === newest.seq && last.size === size)) return;
  const isNew = last !== undefined && last.seq !== newest.seq;
  const target = isNew ? newest.seq : last?.target ?? (anchorOf(log) ?? newest).seq;
  const bubble = list.querySelector(`[data-seq="${target}"]`);
  if (!(bubble instanceof HTMLElement)) return;
  const isNear = bubble.offsetTop < list.scrollTop + 1.5 * list.clientHeight;
  const isPinned = !last || last.isPinned || (isNew && (newest.sender !== 'customer' || isNear));
  if (isPinned) list.scrollTop = bubble.offsetTop - 8;
  anchors.set(list, { seq: newest.seq, target, size, isPinned });
}

/** @param {{seq: number}} message */
const bubbleOf = ({ seq }) => document.querySelector(`#transcript [data-seq="${seq}"]`);

/** True until the workspace shows a short message whole, or the first lines of a long one. @param {{seq: number}} message */
export function isBelowView(message) {
  const [bubble, list] = [bubbleOf(message), document.getElementById('transcript')].map((element) => element?.getBoundingClientRect());
  return !bubble || !list || bubble.top + Math.min(bubble.height, FIRST_LINES_PX, list.height / 2) > list.bottom + 1;
}

/** @param {{seq: number}[]} messages */
export function scrollToUnread(messages) {
  const first = messages.find(isBelowView);
  if (first) bubbleOf(first)?.scrollIntoView({ block: 'nearest' });
}

/**
 * Input shows that the agent has taken over; the browser changes the scroll position too. Shortcuts do not scroll.
 * @param {{currentTarget: Element, key?: string}} event
 */
function unpin({ currentTarget: list, key }) {
  const anchor = anchors.get(list);
  if (anchor && (!key || /^( |Arrow.*|Page.*|Home|End|Tab)$/.test(key))) anchor.isPinned = false;
}

/**
 * @param {string} id @param {MessageLog} log
 * @param {MessageControls} [controls] Without them it is read-only. @param {unknown} [footer]
 */
export function Transcript(id, log, controls, footer) {
  const isMail = ['email', 'fax'].includes(log.row.channel);
  const version = [current.code, dayAfter(Date.now(), 0), log.earlier, controls?.version].join();
  /** A new function is called after every render; a dialog has no layout until then. @param {HTMLElement | null} list */
  const ref = (list) => {
    if (isMail) queueMicrotask(() => scrollToLatest(log, list));
  };
  return html`
    <div id=${id} class="transcript ${isMail ? 'mail' : ''}" role="log" tabindex="0" aria-label=${say('transcript')} ref=${ref}
      onWheel=${unpin} onPointerDown=${unpin} onKeyDown=${unpin}>
      <div class="stack">
        ${log.earlier > 0 && Button(say('earlier_messages', { n: log.earlier }), () => log.loadEarlier(), { tone: 'link earlier' })}
        ${log.chronological.map((message) => h(Bubble, { key: message.seq, log, message, controls, version: version + authorOf(log, message) }))}
        ${footer}
      </div>
    </div>
    ${Failure(log.error)}`;
}
