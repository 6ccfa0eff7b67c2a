// The softphone's WebSocket, with keep-alives and failover between servers. It implements JsSIP's Socket interface.
//
// An unresponsive connection is kept until another one responds, so a stalled network or tab loses nothing.

import { every } from '../link.js';

/** CRLF keep-alive (RFC 5626 §3.5.1). A node without quorum does not respond to it. */
const PING = '\r\n\r\n';
const TICK_MS = 500;
/** A hidden tab ticks once a second. A longer gap is a stall of the page, and does not count against the server. */
const TICK_MAX_MS = 1000;
/** Both are just below whole seconds, so that a hidden tab needs no extra tick. */
const IDLE_MS = 900;
const PONG_TIMEOUT_MS = 2900;
const CONNECT_TIMEOUT_MS = 3000;
/** TCP, TLS, the upgrade and the first keep-alive. */
const ROUND_TRIPS = 4;
const BACKOFF_MAX_MS = 4000;

/** @typedef {{url: string, attempt: WebSocket | null, dueAt: number}} Server */

export class SipSocket {
  onconnect = () => {};
  /** @type {(isError: boolean) => void} */
  ondisconnect = () => {};
  /** @type {(data: string | ArrayBuffer) => void} */
  ondata = () => {};
  /** Connected, and responding to keep-alives. */
  isAlive = false;

  /** The next to be tried comes first. `dueAt` is the timeout of an attempt, or the end of a backoff. @type {Server[]} */
  #servers;
  #latency;
  #changed;
  /** @type {WebSocket | null} */
  #current = null;
  /** @type {(() => void) | null} */
  #stopTicking = null;
  #now = 0;
  #lastReceivedAt = 0;
  /** @type {number | null} */
  #pingedAt = null;
  /** A hang-up that may have gone into a dead connection. */
  #unconfirmedBye = '';

  /** @param {string[]} urls @param {() => number} latency @param {() => void} changed Called when `isAlive` changes. */
  constructor(urls, latency, changed) {
    const { host, protocol } = new URL(urls[0]);
    this.url = urls[0];
    this.sip_uri = `sip:${host};transport=ws`;
    this.via_transport = protocol === 'wss:' ? 'WSS' : 'WS';
    this.#servers = urls.map((url) => ({ url, attempt: null, dueAt: 0 }));
    this.#latency = latency;
    this.#changed = changed;
  }

  connect() {
    if (this.#stopTicking) return;
    let last = performance.now();
    this.#stopTicking = every(TICK_MS, () => {
      this.#now += Math.min(performance.now() - last, TICK_MAX_MS);
      last = performance.now();
      this.#tick();
    });
    this.#tick();
  }

  disconnect() {
    this.#stopTicking?.();
    this.#stopTicking = null;
    this.#servers.forEach((server) => this.#abort(server));
    close(this.#current);
    this.#current = null;
    this.isAlive = false;
  }

  /** @param {string} message */
  send(message) {
    // JsSIP adds a Reason when it ends the call on an error.
    if (message.startsWith('BYE ') && !message.includes('\r\nReason:')) this.#unconfirmedBye = message;
    this.#current?.send(message);
    return this.#current !== null;
  }

  #tick() {
    if (this.#now - this.#lastReceivedAt >= IDLE_MS && this.#current) {
      this.#pingedAt ??= this.#now;
      this.#current.send(PING);
      if (this.#now - this.#pingedAt >= PONG_TIMEOUT_MS) this.#setAlive(false);
    }
    if (this.isAlive) return;
    for (const server of this.#servers) if (server.dueAt <= this.#now) this.#abort(server);
    const next = this.#servers.find(({ attempt, dueAt }) => !attempt && dueAt <= this.#now);
    if (next) this.#attempt(next);
  }

  /** @param {Server} server */
  #attempt(server) {
    this.#tryLast(server);
    // Firefox delays a WebSocket by up to 60 s after repeated failures with the same address and path. The PBX ignores
    // the path, so each attempt has its own.
    const socket = new WebSocket(new URL(`/${Date.now()}`, server.url).href, 'sip');
    socket.binaryType = 'arraybuffer';
    Object.assign(server, { attempt: socket, dueAt: this.#now + CONNECT_TIMEOUT_MS + ROUND_TRIPS * this.#latency() });
    socket.onopen = () => socket.send(PING);
    socket.onclose = () => this.#abort(server);
    socket.onmessage = () => {
      Object.assign(server, { attempt: null, dueAt: 0 });
      this.#tryLast(server);
      this.#adopt(socket);
    };
  }

  /** @param {Server} server */
  #tryLast(server) {
    this.#servers = [...this.#servers.filter((other) => other !== server), server];
  }

  /** The backoff grows with the outage. @param {Server} server */
  #abort(server) {
    if (!server.attempt) return;
    close(server.attempt);
    const backoff = Math.random() * Math.min((this.#now - this.#lastReceivedAt) / 4, BACKOFF_MAX_MS);
    Object.assign(server, { attempt: null, dueAt: this.#now + backoff });
  }

  /** @param {WebSocket} socket */
  #adopt(socket) {
    if (this.#current) this.#drop();
    this.#current = socket;
    socket.onclose = () => this.#drop();
    socket.onmessage = ({ data }) => {
      this.#onResponse();
      this.ondata(data);
    };
    if (this.#unconfirmedBye) socket.send(this.#unconfirmedBye);
    this.#onResponse();
    this.onconnect();
  }

  #drop() {
    close(this.#current);
    this.#current = null;
    this.#setAlive(false);
    this.ondisconnect(true);
  }

  #onResponse() {
    this.#lastReceivedAt = this.#now;
    this.#pingedAt = null;
    this.#unconfirmedBye = '';
    this.#servers.forEach((server) => this.#abort(server));
    this.#setAlive(true);
  }

  /** @param {boolean} isAlive */
  #setAlive(isAlive) {
    if (isAlive === this.isAlive) return;
    this.isAlive = isAlive;
    this.#changed();
  }
}

/** A dead connection reports its close only after a long timeout, so nothing waits for that. @param {WebSocket | null} socket */
function close(socket) {
  if (socket) Object.assign(socket, { onopen: null, onmessage: null, onclose: null }).close();
}
