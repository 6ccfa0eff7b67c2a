// The quality review page: reviewers score calls and conversations, and agents read and answer their scores.

import { Button, IconButton, LanguageSelect, Navigation, html } from './desk/ui.js';
import { Link } from './link.js';
import { logOut, login } from './login.js';
import { Detail } from './review/detail.js';
import { List, Scores } from './review/list.js';
import { installPlayer } from './review/player.js';
import { attempt, connect, navigate, redraw, refresh, store } from './review/store.js';
import { say, sayAll } from './say.js';

const REFRESH_MS = 15_000;

const App = () => html`
  <header class="top-bar">
    ${Navigation(store.user.role)}
    ${Button(say('qa_scores'), () => navigate(''), { id: 'show-scores', icon: 'trending-up', tone: 'quiet' })}
    <div id="notice" role="alert">
      ${store.error && html`<p class="error">${store.error}${IconButton('x', say('close'), () => redraw({ error: '' }))}</p>`}
    </div>
    <span>${store.user.name}</span>
    ${LanguageSelect(() => redraw(), store.link)}
    ${store.user.role !== 'agent' && IconButton('log-out', say('log_out'), () => attempt(() => logOut(store.link)))}
  </header>
  <div class="reviews">${List()}${store.review ? Detail(store.review) : Scores()}</div>`;

async function start() {
  sayAll();
  document.title = say('qa_title');
  // The login page returns to the path only, which would drop the filters of a link from a report.
  const query = location.search || (sessionStorage.getItem('query') ?? '');
  sessionStorage.setItem('query', query);
  const token = await login({ title: say('qa_title'), help: say('qa_login_help') }, async (candidate) => {
    store.user = await new Link(candidate).read('/v1/quality');
  });
  sessionStorage.removeItem('query');
  history.replaceState(null, '', location.pathname + query);
  const link = new Link(token);
  installPlayer();
  await connect(link, App);
  setInterval(() => document.hidden || refresh(), REFRESH_MS);
  await attempt(() => link.learnNodes());
}

start();
