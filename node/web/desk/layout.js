// The page below the fixed bar: the inbox, the selected conversation's workspace, and the tools.

import { clock, moment, say } from '../say.js';
import { ANSWERED, Buttons, servesCustomer } from './actions.js';
import { CaseDraft } from './case-draft.js';
import { CaseDetails, CaseList } from './cases.js';
import { SentList } from './compose.js';
import { conversations, selected } from './conversations.js';
import { Dialog } from './dialog.js';
import { Header } from './header.js';
import { owned, selectThread, selectedThread, threads } from './inbox.js';
import { KeyFieldQuestion } from './key-field.js';
import { DueLeads, Lead } from './leads.js';
import { NotificationsButton } from './notifications.js';
import { PhonePanel } from './phone-panel.js';
import { RequiredFields, missingFields } from './required-fields.js';
import { Offer, ScreenPop } from './screen-pop.js';
import { Script } from './script.js';
import { isTextOnly, partyName, stageName, stageOf } from './stage.js';
import { hasFocus, store } from './store.js';
import { ThreadDetails } from './thread-details.js';
import { OverviewButton, OwnedList, ThreadList } from './thread-list.js';
import { ThreadPanel } from './thread-panel.js';
import { Tools } from './tools.js';
import { Avatar, Facts, Icon, Lines, Panel, html, joined } from './ui.js';
import { CallSummary, Note, Outcomes } from './wrap-up.js';
/** @import { Conversation } from './conversations.js' */
/** @import { Desk } from './types.js' */

export function App() {
  const { desk } = store;
  return [desk && Header(desk), desk && html`<div class="body">${Inbox(desk)}${Workspace(desk)}${Tools(desk)}</div>`, Dialog()];
}

/** @param {Desk} desk */
const Inbox = (desk) => html`
  <aside class="inbox" tabindex="0" aria-label=${say('conversations')}>
    <section>
      <div class="panel-head"><h2>${say('conversations')}</h2>${OverviewButton()}</div>
      ${[...conversations.values()].map((conversation) => html`
        <button key=${conversation.call.id} class="item" aria-current=${!selectedThread()} onClick=${() => selectThread('')}>
          ${Icon('phone')}${Lines(partyName(desk), stageName(desk))}
        </button>`)}
      ${ThreadList(desk)}
      ${!conversations.size && (threads.size + owned.size
        ? html`<button class="item" aria-current=${!selectedThread()} onClick=${() => selectThread('')}>${Icon('clipboard-list')}${say('due_cases')}</button>`
        : html`<p class="item vacant">${say('no_conversations')}</p>`)}
      ${Buttons(desk, 'compose')}
      ${OwnedList(desk)}
    </section>
    ${SentList()}
    <section id="queues">
      <h2>${say('queues')}</h2>
      <ul class="list">
        ${desk.queues.map(({ name, title, waiting, conversations_waiting: digital = 0, longest_wait_ms: longest }) => html`
          <li key=${name}>
            ${Lines(title || name, waiting > 0 && say('longest_wait', { time: clock(longest) }))}
            <span class="chip ${waiting + digital ? 'note' : 'plain'}">${say('waiting', { n: waiting + digital })}</span>
          </li>`)}
      </ul>
    </section>
    <section id="today">
      <h2>${say('today')}</h2>
      ${Facts([
        [say('today_answered'), desk.today.calls + (desk.today.conversations ?? 0)],
        [say('history_out'), desk.today.outbound ?? 0],
        [say('today_talk'), clock(desk.today.mean_talk_ms ?? 0)],
      ])}
    </section>
    <section class="devices">${NotificationsButton()}${PhonePanel()}</section>
  </aside>`;

/** Keys replace a conversation's fields when it ends. Only the note keeps its element. @param {Desk} desk */
function Workspace(desk) {
  const thread = selectedThread();
  if (thread) {
    return html`
      <main key=${thread.row.id} class="thread">
        ${ThreadPanel(desk, thread)}
        <div class="column" tabindex="0" role="group" aria-label=${say('context')}>${ThreadDetails(desk, thread)}</div>
      </main>`;
  }
  const conversation = selected(desk);
  const id = conversation?.call.id;
  const isSignedIn = desk.state !== 'signed_out';
  return html`
    <main>
      <div key="context ${id}" class="column" tabindex="0" role="group" aria-label=${say('context')}>
        ${conversation ? ScreenPop(desk, conversation.call) : [Welcome(desk), isSignedIn && CaseList(desk)]}
      </div>
      <div key="work" class="column" tabindex="0" role="group" aria-label=${say('work')}>
        <div key="guidance ${id}" class="stack">${conversation && Guidance(desk, conversation)}</div>
        ${Note(desk)}
        <div key="follow-up ${id}" class="stack">
          ${conversation && FollowUp(desk, conversation)}
          ${!conversation && isSignedIn && [CaseDetails(desk, Buttons(desk, 'work')), Campaigns(desk), DueLeads(desk)]}
          ${!conversation && [QualityReviews(desk), Reviews(desk)]}
        </div>
      </div>
    </main>`;
}

/** @param {Desk} desk @param {Conversation} conversation */
const Guidance = (desk, conversation) => servesCustomer(desk) && [
  conversation.call.state === 'wrap_up' && RequiredFields(desk),
  conversation.call.state === 'wrap_up' ? Outcomes(desk, conversation) : Script(desk),
  conversation.call.state === 'wrap_up' && CallSummary(desk, conversation),
  Offer(desk, ANSWERED.includes(stageOf(desk))),
];

/** @param {Desk} desk @param {Conversation} conversation */
const FollowUp = (desk, conversation) => [
  CaseDraft(desk),
  Lead(desk, conversation),
  html`<p class="row">${Buttons(desk, 'work')}</p>`,
  servesCustomer(desk) && (!missingFields(desk).length || hasFocus('missing-answer')) && KeyFieldQuestion(desk),
  conversation.call.state === 'wrap_up' && Campaigns(desk),
];

/** @param {Desk} desk */
function Welcome(desk) {
  const { name } = desk;
  const state = isTextOnly(desk) ? 'text_only' : desk.state;
  const hint = ['signed_out', 'paused', 'no_phone', 'text_only'].includes(state) ? state : 'ready';
  return html`
    <section id="welcome" class="panel">
      <div class="identity">
        ${Avatar(name, undefined, state === 'text_only' ? 'ready' : state)}<div><h1>${name}</h1><p class="dim">${say(`hint_${hint}`)}</p></div>
      </div>
    </section>`;
}

/** Why no campaign call is available, if so. @param {Desk} desk */
function noCampaignCallReason({ tasks, state }) {
  if (tasks.callers_first) return say('callers_first', { n: tasks.callers_first });
  if (state === 'paused') return say('paused_first');
  if (!tasks.campaigns.some(({ calling }) => calling)) return say('campaigns_closed');
  return !tasks.campaigns.some(({ calling, left }) => calling && left) && say('nobody_left');
}

/** @param {Desk} desk */
const Campaigns = (desk) => desk.tasks.campaigns.length > 0 && Panel('campaigns', say('campaigns'), html`
  <ul class="list">
    ${desk.tasks.campaigns.map(({ title, name, left }) => html`
      <li>${Lines(title || name)}<span class="chip plain">${say('left_to_call', { n: left })}</span></li>`)}
  </ul>
  <p class="dim small">${noCampaignCallReason(desk)}</p>`);

/** @param {Desk} desk */
const Reviews = ({ reviews }) => reviews.length > 0 && Panel('reviews', say('reviews'), html`
  <ul class="list">
    ${reviews.map(({ began_at: at, from, to, queue, review }) => html`
      <li>
        ${Lines(review.text, joined(moment(at), from, queue ?? to, review.by))}
        <span class="chip note">${Icon('star')}${say('mark_given', { mark: review.mark })}</span>
      </li>`)}
  </ul>`);

/** A new tab leaves the softphone connected, and inherits this tab's token from its opener. @param {Desk} desk */
const QualityReviews = ({ unread_reviews: unread }) => typeof unread === 'number' && Panel('quality', say('qa_title'),
  html`<a href="/review" target="_blank" rel="opener">${say('qa_open')}</a>`,
  unread > 0 && html`<span class="chip note">${say('qa_unread', { n: unread })}</span>`);
