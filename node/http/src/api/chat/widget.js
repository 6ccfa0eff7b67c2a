// The web chat widget. Until the visitor opens it, it draws one button, makes no request and stores nothing.
// It is a classic script, so that it can find its own tag, and defines no globals.

(() => {
  'use strict';

  /**
   * @typedef {{id: string, type: string, text?: string}} ChatRequest
   * @typedef {{cursor: string, id?: string, from: string, agent?: string, text: string, attachments: string[]}} ChatMessage
   * @typedef {{code: string, what: string, next: string}} ChatError
   */

  /** The server sends a frame at least every 5 s. */
  const SILENCE_MS = 12_000;
  const CONNECT_MS = 5000;
  const RETRY_MS = 2000;
  const BACKOFF_MAX_MS = 15_000;

  /** English and Chinese. @type {Record<string, string[]>} */
  const TEXTS = {
    title: ['Chat with us', '在线客服'],
    minimise: ['Minimise', '最小化'],
    unread: ['{} new', '{} 条新消息'],
    connecting: ['Connecting…', '正在连接…'],
    disconnected: ['Cannot reach the chat. Retrying…', '无法连接在线客服，正在重试…'],
    online: ['We are online', '客服在线'],
    offline: ['We are offline. Please leave a message.', '客服暂时离线，请留言。'],
    queued: ['You are number {} in the queue', '您排在第 {} 位'],
    received: ['We have your message and will reply when we are back.', '已收到您的留言，我们上线后会尽快回复。'],
    active: ['Chatting with {}', '{} 正在为您服务'],
    ended: ['This chat has ended', '会话已结束'],
    transcript: ['Messages', '消息记录'],
    you: ['You', '您'],
    agent: ['Agent', '客服'],
    name: ['Name (optional)', '姓名（选填）'],
    email: ['E-mail', '电子邮箱'],
    text: ['Message', '消息'],
    send: ['Send', '发送'],
    sending: ['Sending…', '发送中…'],
    end: ['End chat', '结束会话'],
    restart: ['Start a new chat', '发起新会话'],
    callback: ['Call me back', '请给我回电'],
    number: ['Your phone number', '您的电话号码'],
    back: ['Back', '返回'],
    callback_done: ['Thank you. We will call you when an agent is available.', '谢谢，有空闲客服时我们会给您回电。'],
    survey: ['{} (1 = poor, 5 = excellent)', '{}（1 = 很差，5 = 很好）'],
    comment: ['Comment (optional)', '意见（选填）'],
    survey_done: ['Thank you for your feedback.', '感谢您的评价。'],
    too_long: ['A message can have at most {} characters.', '每条消息最多 {} 个字符。'],
    failed: ['Failed: {}', '操作失败：{}'],
    SW0830: ['Chat is not enabled for this website.', '此网站未启用在线客服。'],
    SW0831: ['Too many requests. Please wait a moment.', '请求过于频繁，请稍候。'],
    SW0832: ['We cannot call this number. Check it, or write to us instead.', '无法回拨此号码，请检查号码或给我们留言。'],
  };

  const STYLE = `
    :host { all: initial !important; }
    * { box-sizing: border-box; margin: 0; font: inherit; }
    [hidden], p:empty { display: none !important; }
    aside, main { --accent: var(--strowger-chat-color, #1f56c9); position: fixed; z-index: 2147483000; right: 16px; bottom: 16px;
      color: #182230; color-scheme: light; font: 15px/1.4 system-ui, sans-serif; overflow-wrap: anywhere; }
    button { padding: 8px 14px; border: 0; border-radius: 8px; color: #fff; background: var(--accent); cursor: pointer; }
    button.link { padding: 3px 0; color: var(--accent); background: none; text-align: left; text-decoration: underline; }
    #launcher, #panel { box-shadow: 0 6px 28px #0a142848; }
    #launcher { padding: 13px 22px; border-radius: 24px; font-weight: 600; }
    #panel { display: flex; flex-direction: column; width: min(370px, 100vw - 32px); height: min(580px, 100dvh - 32px);
      border-radius: 14px; background: #fff; overflow: auto; }
    header { display: flex; align-items: start; justify-content: space-between; padding: 12px 6px 12px 16px; color: #fff;
      background: var(--accent); }
    h1, h2 { font-size: 17px; font-weight: 600; }
    #status, label, legend, small, footer { font-size: 13px; }
    #log { flex: 1; min-height: 60px; padding: 6px 14px; background: #f1f4f8; overflow-y: auto; outline-offset: -2px; }
    .message { display: grid; width: fit-content; max-width: 85%; margin: 8px 0; padding: 7px 11px; border-radius: 12px;
      background: #fff; white-space: pre-wrap; }
    .visitor { margin-left: auto; background: #dbe7ff; }
    small, label { color: #4a5568; }
    #notice { padding: 8px 14px; color: #6b4700; background: #fff3d1; }
    form { display: grid; gap: 8px; padding: 10px 14px 0; }
    input:not([type=radio]), textarea { display: block; width: 100%; padding: 6px 9px; border: 1px solid #8793a6;
      border-radius: 8px; font-size: 16px; resize: none; }
    fieldset { display: flex; justify-content: space-between; padding: 6px 0; border: 0; }
    fieldset label { display: flex; gap: 6px; padding: 6px; font-size: 16px; }
    footer { display: flex; justify-content: space-between; padding: 6px 14px; }
    main { inset: 0; display: grid; place-items: center; background: #e3e9f2; }
    main #panel { width: min(560px, 100vw); height: min(720px, 100dvh - 16px); }
    @media print { aside { display: none; } }`;

  const script = document.currentScript;
  if (!(script instanceof HTMLScriptElement)) return;
  const isHosted = 'hosted' in script.dataset;
  const chat = (isHosted ? new URLSearchParams(location.search).get('name') : script.dataset.chat) ?? '';
  const query = `?name=${encodeURIComponent(chat)}`;
  const home = new URL(script.src).origin;
  const isChinese = /^zh/i.test(script.dataset.lang || (!isHosted && document.documentElement.lang) || navigator.language);
  const storageKey = `strowger-chat ${chat}`;

  /** @param {string} name @param {unknown} [value] */
  const say = (name, value) => TEXTS[name][Number(isChinese)].replace('{}', () => String(value));
  const randomId = () => [...crypto.getRandomValues(new Uint8Array(16))].map((n) => n.toString(16).padStart(2, '0')).join('');

  /** Reads or writes storage. Where it is blocked, the chat lasts until a reload. @param {() => unknown} access */
  function storage(access) {
    try {
      return JSON.parse(String(access() ?? null));
    } catch {
      return null;
    }
  }

  /** Survives a reload. `outbox` holds unacknowledged requests. */
  const session = { visitor: '', isOpen: isHosted, draft: '', seen: 0, nodes: [home], outbox: /** @type {ChatRequest[]} */ ([]) };
  Object.assign(session, storage(() => sessionStorage.getItem(storageKey)));
  const save = () => storage(() => sessionStorage.setItem(storageKey, JSON.stringify(session)));

  let settings = { title: '', greeting: '', callback: false, text_max: Infinity };
  let status = { state: 'new', online: true, position: 0, agent: '', survey: '' };
  /** @type {'idle' | 'connecting' | 'connected' | 'disconnected'} */
  let connection = 'idle';
  /** @type {WebSocket | null} */
  let socket = null;
  let [received, unread, failures, nodeIndex, timer] = [0, 0, 0, 0, 0];
  /** The last message received, and the request that awaits its response. */
  let [cursor, inFlight] = ['', ''];
  let wantsCallback = false;

  /**
   * @template {keyof HTMLElementTagNameMap} Tag
   * @param {Tag} tag @param {Record<string, string>} attributes @param {(Node | string)[]} children
   */
  function element(tag, attributes = {}, ...children) {
    const node = document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
    node.append(...children);
    return node;
  }

  /** @param {Record<string, string>} attributes @param {string} text @param {() => unknown} onclick */
  const button = (attributes, text, onclick) => Object.assign(element('button', { type: 'button', ...attributes }, text), { onclick });
  /** @param {HTMLElement} input */
  const labelled = (input) => element('label', {}, say(input.id), input);

  /** @param {string} id @param {string} label @param {() => unknown} submit @param {Node[]} fields */
  function form(id, label, submit, ...fields) {
    const node = element('form', { id }, ...fields, element('button', {}, say(label)));
    node.onsubmit = (event) => {
      event.preventDefault();
      notice.textContent = '';
      submit();
    };
    return node;
  }

  const launcher = button({ id: 'launcher' }, '', () => toggle(true));
  const title = element(isHosted ? 'h1' : 'h2');
  const statusLine = element('p', { id: 'status', role: 'status' });
  const greeting = element('p', { class: 'message' });
  const [transcript, pending] = [element('div', { id: 'transcript' }), element('div', { 'aria-live': 'off' })];
  const log = element('div', { id: 'log', role: 'log', tabindex: '0', 'aria-label': say('transcript') }, greeting, transcript, pending);
  const notice = element('p', { id: 'notice', role: 'alert' });
  const name = element('input', { id: 'name', maxlength: '100', autocomplete: 'name' });
  const email = element('input', { id: 'email', type: 'email', maxlength: '254', autocomplete: 'email' });
  const text = element('textarea', { id: 'text', rows: '2' }, session.draft);
  const number = element('input', { id: 'number', type: 'tel', maxlength: '32', autocomplete: 'tel', required: '' });
  const comment = element('textarea', { id: 'comment', rows: '2', maxlength: '500' });
  const question = element('legend');
  const scores = [...'12345'].map((value) => element('input', { type: 'radio', name: 'score', value, required: '' }));
  const [nameField, emailField] = [labelled(name), labelled(email)];
  const composer = form('composer', 'send', submitMessage, nameField, emailField, labelled(text));
  const callbackForm = form('callback-form', 'callback', () => request('callback', { number: number.value }), labelled(number));
  const survey = form('survey', 'send',
    () => request('survey', { score: scores.findIndex(({ checked }) => checked) + 1, comment: comment.value }),
    element('fieldset', {}, question, ...scores.map((input) => element('label', {}, input, input.value))),
    labelled(comment));
  const callbackLink = button({ id: 'callback', class: 'link' }, '', () => {
    wantsCallback = !wantsCallback;
    notice.textContent = '';
    render();
    (wantsCallback ? number : text).focus();
  });
  const endLink = button({ id: 'end', class: 'link' }, say('end'), () => request('end', {}));
  const restartLink = button({ id: 'restart', class: 'link' }, say('restart'), restart);
  const panel = element('div', { id: 'panel' },
    element('header', {}, element('div', {}, title, statusLine),
      button({ id: 'minimise', 'aria-label': say('minimise') }, '✕', () => toggle(false))),
    log, notice, composer, callbackForm, survey, element('footer', {}, callbackLink, endLink, restartLink));

  function statusText() {
    if (connection !== 'connected') return say(connection === 'disconnected' ? connection : 'connecting');
    if (status.state === 'new') return say(status.online ? 'online' : 'offline');
    if (status.state === 'queued') return status.online && status.position ? say('queued', status.position) : say('received');
    return say(status.state, status.agent || say('agent'));
  }

  /** Rewriting unchanged text would make screen readers repeat it. @param {Node} node @param {string} content */
  function setText(node, content) {
    if (node.textContent !== content) node.textContent = content;
  }

  function render() {
    const [isNew, isEnded] = [status.state === 'new', status.state === 'ended'];
    const unsent = session.outbox.filter(({ type }) => type === 'message');
    setText(title, settings.title || say('title'));
    setText(launcher, say('title') + (unread ? ` · ${say('unread', unread)}` : ''));
    setText(statusLine, statusText());
    setText(question, say('survey', status.survey));
    setText(greeting, settings.greeting);
    setText(callbackLink, say(wantsCallback ? 'back' : 'callback'));
    pending.replaceChildren(...unsent.map((one) => bubble('visitor', say('sending'), one.text ?? '')));
    launcher.hidden = session.isOpen;
    panel.hidden = !session.isOpen;
    nameField.hidden = !isNew || unsent.length > 0;
    email.required = !nameField.hidden && !status.online;
    emailField.hidden = email.disabled = !email.required;
    composer.hidden = wantsCallback || isEnded;
    callbackForm.hidden = !wantsCallback;
    survey.hidden = wantsCallback || !isEnded || !status.survey;
    callbackLink.hidden = !settings.callback;
    endLink.hidden = isNew || isEnded;
    restartLink.hidden = !isEnded;
  }

  /** @param {string} from @param {string} caption @param {string} content */
  function bubble(from, caption, content) {
    // Odd parts are URLs.
    const parts = content.split(/(https?:\/\/[!#-;=?-~]*[\w/=])/).map((part, index) =>
      (index % 2 ? element('a', { href: part, target: '_blank', rel: 'noreferrer' }, part) : part));
    return element('div', { class: `message ${from}` }, element('small', {}, caption), element('p', { dir: 'auto' }, ...parts));
  }

  /** @param {boolean} isOpen */
  function toggle(isOpen) {
    Object.assign(session, { isOpen, seen: received });
    unread = 0;
    if (isOpen && connection === 'idle') connect();
    else if (!isOpen && !received && !session.outbox.length) disconnect('idle');
    save();
    render();
    log.scrollTop = log.scrollHeight;
    (isOpen ? text : launcher).focus();
  }

  function restart() {
    storage(() => localStorage.removeItem(storageKey));
    Object.assign(session, { visitor: '', seen: 0, outbox: [] });
    [received, cursor, status.state, notice.textContent] = [0, '', 'new', ''];
    transcript.replaceChildren();
    survey.reset();
    disconnect('idle');
    toggle(true);
  }

  function submitMessage() {
    const content = text.value.trim();
    if ([...content].length > settings.text_max) notice.textContent = say('too_long', settings.text_max);
    else if (content) {
      // Other tabs and later visits resume this chat.
      storage(() => localStorage.setItem(storageKey, JSON.stringify(session.visitor)));
      text.value = session.draft = '';
      request('message', { text: content, name: name.value, email: email.required ? email.value : '' });
      log.scrollTop = log.scrollHeight;
    }
  }

  /** @param {string} type @param {object} fields */
  function request(type, fields) {
    if (type !== 'message' && session.outbox.some((one) => one.type === type)) return;
    session.outbox.push({ id: randomId(), type, ...fields });
    save();
    flush();
    render();
  }

  /** Sends one request at a time, so that a retry cannot reorder messages. */
  function flush() {
    const [next] = session.outbox;
    if (connection !== 'connected' || !next || inFlight === next.id) return;
    inFlight = next.id;
    socket?.send(JSON.stringify(next));
  }

  /** Removes a request from the outbox, and returns it. @param {string | undefined} id */
  const settle = (id) => (session.outbox[0]?.id === id ? session.outbox.shift() : undefined);
  const server = () => session.nodes[nodeIndex % session.nodes.length];

  function connect() {
    session.visitor ||= storage(() => localStorage.getItem(storageKey)) ?? randomId();
    if (connection === 'idle') connection = 'connecting';
    socket = new WebSocket(`${server().replace('http', 'ws')}/chat/socket${query}`);
    socket.onopen = () => socket?.send(JSON.stringify({ type: 'hello', visitor: session.visitor, after: cursor }));
    socket.onmessage = receive;
    socket.onclose = reconnect;
    timer = setTimeout(reconnect, CONNECT_MS);
  }

  /** @param {'idle' | 'disconnected'} state */
  function disconnect(state) {
    clearTimeout(timer);
    if (socket) Object.assign(socket, { onopen: null, onmessage: null, onclose: null }).close();
    [socket, connection, inFlight] = [null, state, ''];
  }

  function reconnect() {
    // A browser hides why a WebSocket was refused, but a plain request gets the same error.
    if (connection === 'connecting') {
      fetch(`${server()}/chat/socket${query}`).then((response) => response.json()).then(({ error }) => report(error), () => {});
    }
    disconnect('disconnected');
    nodeIndex += 1;
    timer = setTimeout(connect, Math.min(250 * 2 ** failures++, BACKOFF_MAX_MS) * (0.5 + Math.random()));
    render();
  }

  /** @param {ChatError} error */
  function report({ code, what, next }) {
    console.warn(`Strowger chat: ${code}: ${what}; ${next}`);
    setText(notice, say(code in TEXTS ? code : 'failed', what));
  }

  /** @param {MessageEvent<string>} event */
  function receive({ data }) {
    const frame = JSON.parse(data);
    const isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 40;
    clearTimeout(timer);
    timer = setTimeout(reconnect, SILENCE_MS);
    if (frame.type === 'welcome') {
      settings = frame;
      [session.nodes, nodeIndex, notice.textContent] = [[...new Set([server(), home, ...frame.nodes])], 0, ''];
    } else if (frame.type === 'status') {
      [status, connection, failures] = [frame, 'connected', 0];
      // The chat has expired or was erased.
      if (status.state === 'new' && received) status.state = 'ended';
    } else if (frame.type === 'message') append(frame);
    else if (frame.type === 'ack') acknowledge(frame.id);
    else if (frame.type === 'error') fail(frame);
    save();
    flush();
    render();
    if (isAtEnd) log.scrollTop = log.scrollHeight;
  }

  /** @param {ChatMessage} message */
  function append(message) {
    cursor = message.cursor;
    received += 1;
    settle(message.id);
    const isOwn = message.from === 'visitor';
    const node = bubble(message.from, isOwn ? say('you') : message.agent || say('agent'), message.text);
    node.append(...message.attachments.map((file, index) => button({ class: 'link' }, file, () => download(message, index))));
    transcript.append(node);
    if (session.isOpen) session.seen = received;
    else if (!isOwn && received > session.seen) unread += 1;
  }

  /** @param {string} id */
  function acknowledge(id) {
    const type = settle(id)?.type;
    notice.textContent = `${type}_done` in TEXTS ? say(`${type}_done`) : '';
    if (type === 'callback') wantsCallback = false;
    if (type === 'end') storage(() => localStorage.removeItem(storageKey));
  }

  /** @param {{id?: string, retry: boolean, error: ChatError}} frame */
  function fail({ id, retry, error }) {
    if (retry && error.code !== 'SW0831') return reconnect();
    report(error);
    if (retry) {
      setTimeout(() => {
        inFlight = '';
        flush();
      }, RETRY_MS);
    } else text.value = session.draft = [settle(id ?? inFlight)?.text, text.value].filter(Boolean).join('\n');
  }

  /** @param {ChatMessage} message @param {number} index */
  async function download({ cursor: message, attachments }, index) {
    try {
      const url = `${server()}/chat/attachment${query}&message=${message}&index=${index}`;
      const response = await fetch(url, { method: 'POST', body: session.visitor });
      if (!response.ok) return report((await response.json()).error);
      const href = URL.createObjectURL(await response.blob());
      element('a', { href, download: attachments[index] }).click();
      URL.revokeObjectURL(href);
    } catch (error) {
      notice.textContent = say('failed', error);
    }
  }

  function mount() {
    if (document.getElementById('strowger-chat')) return;
    const host = element('div', { id: 'strowger-chat' });
    const [root, sheet] = [host.attachShadow({ mode: 'open' }), new CSSStyleSheet()];
    // A constructed style sheet needs no exception in the page's content security policy.
    sheet.replaceSync(STYLE);
    root.adoptedStyleSheets = [sheet];
    root.append(element(isHosted ? 'main' : 'aside', { lang: isChinese ? 'zh' : 'en', 'aria-label': say('title') }, launcher, panel));
    text.oninput = () => {
      session.draft = text.value;
      save();
    };
    panel.onkeydown = (event) => {
      // The page's shortcuts must not see the typing. Safari reports the Enter of an IME only by its key code.
      event.stopPropagation();
      if (event.isComposing || event.keyCode === 229) return;
      if (event.key === 'Escape') toggle(false);
      if (event.key !== 'Enter' || event.shiftKey || event.target !== text) return;
      event.preventDefault();
      composer.requestSubmit();
    };
    document.body.append(host);
    if (session.isOpen || session.seen || session.outbox.length) connect();
    render();
  }

  if (document.body) mount();
  else document.addEventListener('DOMContentLoaded', mount);
})();
