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
  /** The server shows a typing indicator for 6 s. */
  const TYPING_REPEAT_MS = 3000;
  /** Marks the document, since a tag in a replaced body runs again. */
  const MOUNTED = Symbol.for('strowger-chat');
  const UPLOAD_ATTEMPTS = 5;
  const PICTURE_TYPES = ['image/png', 'image/jpeg', 'image/gif', 'image/webp'];

  /** The node fills these in: each text has one entry per language. @type {{LANGUAGES: string[], TEXTS: Record<string, string[]>}} */
  const { LANGUAGES, TEXTS } = { LANGUAGES: [], TEXTS: {} };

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
    canvas { max-width: 100%; margin-top: 4px; border-radius: 6px; }
    #activity { min-height: 22px; padding: 0 14px; background: #f1f4f8; }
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
  const pageLanguage = script.dataset.lang || (!isHosted && document.documentElement.lang);
  const preferred = (pageLanguage ? [pageLanguage] : navigator.languages).flatMap((tag) => [tag, tag.split('-')[0].toLowerCase()]);
  const language = preferred.find((tag) => LANGUAGES.includes(tag)) ?? 'en';
  const storageKey = `strowger-chat ${chat}`;

  /** @param {string} name @param {unknown} [value] */
  const say = (name, value) => TEXTS[name][LANGUAGES.indexOf(language)].replace('{}', () => String(value));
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

  /** A server without `picture_max` takes neither pictures nor hints. */
  let settings = /** @type {{title: string, greeting: string, callback: boolean, text_max: number, picture_max?: number}} */ (
    { title: '', greeting: '', callback: false, text_max: Infinity });
  let status = { state: 'new', online: true, position: 0, wait_ms: 0, typing: false, agent: '', survey: '' };
  /** @type {'idle' | 'connecting' | 'connected' | 'disconnected'} */
  let connection = 'idle';
  /** @type {WebSocket | null} */
  let socket = null;
  let [received, unread, failures, nodeIndex, timer] = [0, 0, 0, 0, 0];
  /** The last message received, and the request that awaits its response. */
  let [cursor, inFlight] = ['', ''];
  let wantsCallback = false;
  let [statusAt, typedAt, reportedPage] = [0, 0, ''];
  /** Unsent pictures. They are too large for storage, so a reload drops them. @type {{id: string, file: File, attempts: number}[]} */
  let pictures = [];
  /** @type {AbortController | null} */
  let upload = null;
  /** Previews load one at a time, since the server limits concurrent downloads. */
  let previews = Promise.resolve();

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
  const activity = element('small', { id: 'activity' });
  const picker = element('input', { id: 'picker', type: 'file', accept: PICTURE_TYPES.join(), multiple: '', hidden: '' });
  const pictureLink = button({ id: 'picture', class: 'link' }, say('picture'), () => picker.click());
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
    log, activity, notice, composer, callbackForm, survey, element('footer', {}, picker, pictureLink, callbackLink, endLink, restartLink));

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

  /** It is not a live region, so screen readers do not announce each second. */
  function renderActivity() {
    const seconds = Math.floor((status.wait_ms + performance.now() - statusAt) / 1000);
    const isWaiting = status.online && status.position && seconds >= 0;
    const waiting = isWaiting ? say('waiting', `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`) : '';
    const current = status.typing ? say('typing', status.agent || say('agent')) : waiting;
    setText(activity, connection === 'connected' ? current : '');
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
    const labels = [...unsent.map((entry) => entry.text ?? ''), ...pictures.map(({ file }) => file.name)];
    pending.replaceChildren(...labels.map((label) => bubble('visitor', say('sending'), label)));
    renderActivity();
    launcher.hidden = session.isOpen;
    panel.hidden = !session.isOpen;
    nameField.hidden = !isNew || unsent.length > 0;
    email.required = !nameField.hidden && !status.online;
    emailField.hidden = email.disabled = !email.required;
    composer.hidden = wantsCallback || isEnded;
    pictureLink.hidden = composer.hidden || !settings.picture_max;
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
    pictures = [];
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
      typedAt = 0;
      request('message', { text: content, name: name.value, email: email.required ? email.value : '' });
      log.scrollTop = log.scrollHeight;
    }
  }

  /** @param {string} type @param {object} fields */
  function request(type, fields) {
    if (type !== 'message' && session.outbox.some((entry) => entry.type === type)) return;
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

  /** Sends a frame that needs no acknowledgement. @param {object} frame */
  function hint(frame) {
    if (connection === 'connected' && 'picture_max' in settings) socket?.send(JSON.stringify(frame));
  }

  function reportTyping() {
    const typing = text.value !== '';
    if (typing && Date.now() - typedAt < TYPING_REPEAT_MS) return;
    typedAt = typing ? Date.now() : 0;
    hint({ type: 'typing', typing });
  }

  const currentPage = () => location.origin + location.pathname;

  /** A single-page application navigates without an event. */
  function tick() {
    if (connection !== 'connected') return;
    renderActivity();
    const url = document.hidden ? '' : currentPage();
    if (url && url !== reportedPage) hint({ type: 'page', url });
    reportedPage = url;
  }

  /** @param {File[]} files */
  function addPictures(files) {
    const max = settings.picture_max ?? 0;
    const valid = files.filter(({ type, size }) => PICTURE_TYPES.includes(type) && size <= max);
    pictures.push(...valid.map((file) => ({ id: randomId(), file, attempts: 0 })));
    notice.textContent = status.state === 'new' ? say('picture_held') : '';
    if (valid.length < files.length) notice.textContent = say('picture_invalid', max >> 20);
    uploadPictures();
    render();
    log.scrollTop = log.scrollHeight;
  }

  /** Uploads in order. The ids make retries on any node safe. */
  async function uploadPictures() {
    const [next] = pictures;
    if (!next || upload || connection !== 'connected' || status.state === 'new') return;
    upload = new AbortController();
    const url = `${server()}/chat/picture${query}&${new URLSearchParams({ id: next.id, file: next.file.name })}`;
    const options = { method: 'POST', headers: { Authorization: `Bearer ${session.visitor}` }, body: next.file, signal: upload.signal };
    const response = await fetch(url, options).catch(() => null);
    const isTransient = !response || response.status === 429 || response.status >= 500;
    if (isTransient && ++next.attempts < UPLOAD_ATTEMPTS) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    else {
      pictures = pictures.filter((other) => other !== next);
      if (!response?.ok) {
        // A proxy's refusal is not JSON.
        const body = await response?.json().catch(() => null);
        report(body?.error ?? { code: '', what: next.file.name, next: 'check the network and the upload limit of the proxy' });
      }
    }
    upload = null;
    render();
    uploadPictures();
  }

  /** Removes a request from the outbox, and returns it. @param {string | undefined} id */
  const settle = (id) => (session.outbox[0]?.id === id ? session.outbox.shift() : undefined);
  const server = () => session.nodes[nodeIndex % session.nodes.length];

  function connect() {
    session.visitor ||= storage(() => localStorage.getItem(storageKey)) ?? randomId();
    if (connection === 'idle') connection = 'connecting';
    socket = new WebSocket(`${server().replace('http', 'ws')}/chat/socket${query}`);
    socket.onopen = () => socket?.send(JSON.stringify({ type: 'hello', visitor: session.visitor, after: cursor, page: currentPage(), ping: true }));
    socket.onmessage = receive;
    socket.onclose = reconnect;
    timer = setTimeout(reconnect, CONNECT_MS);
  }

  /** @param {'idle' | 'disconnected'} state */
  function disconnect(state) {
    clearTimeout(timer);
    upload?.abort();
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

  const isAtEnd = () => log.scrollHeight - log.scrollTop - log.clientHeight < 40;

  /** @param {MessageEvent<string>} event */
  function receive({ data }) {
    const frame = JSON.parse(data);
    const wasAtEnd = isAtEnd();
    clearTimeout(timer);
    timer = setTimeout(reconnect, SILENCE_MS);
    if (frame.type === 'welcome') {
      settings = frame;
      [session.nodes, nodeIndex, notice.textContent] = [[...new Set([server(), home, ...frame.nodes])], 0, ''];
    } else if (frame.type === 'status') {
      [status, statusAt, connection, failures] = [frame, performance.now(), 'connected', 0];
      // The chat has expired or was erased.
      if (status.state === 'new' && received) status.state = 'ended';
    } else if (frame.type === 'message') append(frame);
    else if (frame.type === 'ack') acknowledge(frame.id);
    else if (frame.type === 'error') fail(frame);
    save();
    flush();
    uploadPictures();
    render();
    if (wasAtEnd) log.scrollTop = log.scrollHeight;
  }

  /** @param {ChatMessage} message */
  function append(message) {
    cursor = message.cursor;
    received += 1;
    settle(message.id);
    pictures = pictures.filter(({ id }) => id !== message.id);
    const isOwn = message.from === 'visitor';
    const node = bubble(message.from, isOwn ? say('you') : message.agent || say('agent'), message.text);
    node.append(...message.attachments.map((file, index) => attachment(message, file, index)));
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

  /** A download link, with a preview once a picture scrolls into view. @param {ChatMessage} message @param {string} file @param {number} index */
  function attachment(message, file, index) {
    const load = () => fetch(`${server()}/chat/attachment${query}&message=${message.cursor}&index=${index}`, { method: 'POST', body: session.visitor });
    const link = button({ class: 'link' }, file, () => download(file, load));
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return;
      observer.disconnect();
      // After a failure, the link remains.
      previews = previews.then(load).then((response) => preview(link, response)).catch(() => {});
    });
    if (/\.(png|jpe?g|gif|webp)$/i.test(file)) observer.observe(link);
    return link;
  }

  /** Unlike an image, a canvas needs no exception in the page's content security policy. @param {Element} link @param {Response} response */
  async function preview(link, response) {
    const image = await createImageBitmap(await response.blob());
    const [scale, wasAtEnd] = [Math.min(1, 240 / Math.max(image.width, image.height)), isAtEnd()];
    const canvas = element('canvas', { 'aria-hidden': 'true' });
    [canvas.width, canvas.height] = [image.width * scale, image.height * scale].map(Math.ceil);
    canvas.getContext('2d')?.drawImage(image, 0, 0, canvas.width, canvas.height);
    image.close();
    link.before(canvas);
    if (wasAtEnd) log.scrollTop = log.scrollHeight;
  }

  /** @param {string} file @param {() => Promise<Response>} load */
  async function download(file, load) {
    try {
      const response = await load();
      if (!response.ok) return report((await response.json()).error);
      const href = URL.createObjectURL(await response.blob());
      element('a', { href, download: file }).click();
      URL.revokeObjectURL(href);
    } catch (error) {
      notice.textContent = say('failed', error);
    }
  }

  /** Turbo and similar libraries replace the body or its content. @param {HTMLElement} host */
  function keepAttached(host) {
    const observer = new MutationObserver(attach);
    function attach() {
      if (host.isConnected || !document.body) return;
      // A cached copy of the page has an empty clone of the host.
      document.getElementById(host.id)?.remove();
      document.body.append(host);
      log.scrollTop = log.scrollHeight;
      observer.observe(document.body, { childList: true });
    }
    observer.observe(document.documentElement, { childList: true });
    attach();
  }

  function mount() {
    if (MOUNTED in document) return;
    Object.assign(document, { [MOUNTED]: true });
    const host = element('div', { id: 'strowger-chat' });
    const [root, sheet] = [host.attachShadow({ mode: 'open' }), new CSSStyleSheet()];
    // A constructed style sheet needs no exception in the page's content security policy.
    sheet.replaceSync(STYLE);
    root.adoptedStyleSheets = [sheet];
    root.append(element(isHosted ? 'main' : 'aside', { lang: language, 'aria-label': say('title') }, launcher, panel));
    text.oninput = () => {
      session.draft = text.value;
      save();
      reportTyping();
    };
    text.onpaste = ({ clipboardData: data }) => {
      // Office applications copy text together with an image of it.
      if (settings.picture_max && data?.files.length && !data.getData('text')) addPictures([...data.files]);
    };
    picker.onchange = () => {
      addPictures([...picker.files ?? []]);
      picker.value = '';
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
    keepAttached(host);
    setInterval(tick, 1000);
    if (session.isOpen || session.seen || session.outbox.length) connect();
    render();
  }

  if (document.body) mount();
  else document.addEventListener('DOMContentLoaded', mount);
})();
