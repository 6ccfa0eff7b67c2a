// The connection to the cluster: requests, the event stream, and failover between nodes.

const HEDGE_MS = 800; // A read that is this much slower than the last one also goes to the next node.
const READ_MS = 3000;
const LATENCY_MAX_MS = 3000;
/** A request on a new connection takes up to four round trips: TCP, TLS, the CORS preflight and itself. */
const ROUND_TRIPS = 4;
const COMMIT_MS = 8000; // A command waits for the agreement of the nodes.
const LONG_POLL_MS = 40_000; // Longer than the server holds a long poll.
const FILE_MS = 120_000;
const REST_MS = 1000; // Pause before the event stream is tried again that ended at once.
const RETRY_MS = 10_000; // How long a write with an unknown outcome is retried: longer than a failover.
const RETRY_PAUSE_MS = 250;
const ADDRESSES = '/v1/nodes/addresses';

/** Commands that are unsafe to retry while the cluster ignores idempotency keys. */
const ONCE = ['call_dial', 'call_transfer', 'call_join', 'wrap_up_more', 'task_next', 'case_call', 'lead_call'];

/** True for an address of this computer. */
const isHere = (host) => host.startsWith('127.') || ['localhost', '::1', '[::1]'].includes(host);

/** An idempotency key. */
export const newId = () => `page_${crypto.getRandomValues(new Uint32Array(3)).join('_')}`;

export const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

/**
 * Like `setInterval`, but returns a function that stops it. Chrome runs the chained timers of a long-hidden tab only once
 * a minute, and a message breaks the chain.
 * @param {number} ms @param {() => unknown} action
 */
export function every(ms, action) {
  const { port1, port2 } = new MessageChannel();
  const schedule = () => setTimeout(() => port2.postMessage(null), ms);
  port1.onmessage = () => {
    schedule();
    action();
  };
  schedule();
  return () => {
    port1.onmessage = null;
    port1.close();
  };
}

/** An error that the exchange answered with, in its words. */
export class Refused extends Error {
  constructor(status, problem) {
    super([problem?.what ?? `HTTP ${status}`, problem?.next].filter(Boolean).join('; '));
    this.status = status;
    this.code = problem?.code;
    this.isTransient = status === 429 || status >= 500;
  }
}

/** No node has answered. `mayBeDone` is true for a command that may have been carried out. */
export class Silent extends Error {
  constructor(mayBeDone = false) {
    super('no node answers');
    this.mayBeDone = mayBeDone;
  }
}

export class Link {
  #token;
  #changed;
  #moved;
  #received;
  #nodes = [location.origin];
  #place = 0;
  #good = location.origin;
  #leaving = new AbortController();
  #endStream = () => {};
  #isOpen = true;
  /** The cluster honours `Idempotency-Key`. An older node would reject it in the CORS preflight. */
  #hasKeys = false;
  /** How long the last read took, in milliseconds. Timeouts grow with it. */
  latency = 0;

  /**
   * Calls `changed` when the state may have changed, `moved` after a failover, and `received` with each event.
   * @param {string} token @param {{changed?: Function, moved?: Function, received?: Function}} [listeners]
   */
  constructor(token, { changed = () => {}, moved = () => {}, received = () => {} } = {}) {
    this.#token = token;
    this.#changed = changed;
    this.#moved = moved;
    this.#received = received;
  }

  /** The node that is asked first. */
  get node() {
    return this.#nodes[this.#place];
  }

  close() {
    this.#isOpen = false;
    this.#endStream();
  }

  /** Reads a path. */
  read(path) {
    return this.#hedge(path, { cache: 'no-store' });
  }

  /** Reads a live view from the node's own state, which is as recent as its event stream. */
  readLive(path) {
    return this.#hedge(path, { cache: 'no-store', headers: { Prefer: 'local-read' } });
  }

  /** Reads a path that may be slow, such as a search. Audio is returned as a Blob. */
  search(path) {
    return this.#ask(path, { cache: 'no-store' }, COMMIT_MS, true);
  }

  poll(path) {
    return this.#ask(path, { cache: 'no-store' }, LONG_POLL_MS, true);
  }

  download(path) {
    return this.#ask(path, { cache: 'no-store', isFile: true }, FILE_MS, true);
  }

  upload(path, body, mayRepeat) {
    return this.#submit(path, { method: 'POST', body }, FILE_MS, mayRepeat);
  }

  /** Sends JSON. A PUT, such as a draft, needs no key, and a late retry could overwrite a newer one. */
  write(method, path, body, isIdempotent) {
    const headers = { 'Content-Type': 'application/json' };
    const options = { method, headers, body: JSON.stringify(body) };
    if (method === 'PUT') return this.#ask(path, options, COMMIT_MS, isIdempotent);
    return this.#submit(path, options, COMMIT_MS, isIdempotent);
  }

  remove(path) {
    return this.#submit(path, { method: 'DELETE' }, COMMIT_MS, false);
  }

  /**
   * Ends the session, and returns the node that confirmed it. The page's origin comes first, since only it can
   * clear the cookie. The revocation closes the event stream, so the request must not be aborted by a failover.
   */
  async logOut() {
    const options = { method: 'POST', credentials: 'same-origin' };
    let refused = null;
    for (const node of new Set([location.origin, this.node, ...this.#nodes])) {
      try {
        await this.#answer(node, '/v1/logout', { ...options, signal: AbortSignal.timeout(COMMIT_MS) }, COMMIT_MS);
        return node;
      } catch (error) {
        if (error instanceof Refused && error.status === 401) return node;
        if (error instanceof Refused) refused = error;
      }
    }
    throw refused ?? new Silent();
  }

  /** Asks for something that is made for this page and changes nothing, such as a login. */
  make(path) {
    return this.#hedge(path, { method: 'POST' });
  }

  /** Changes some of what a path shows. */
  change(path, body) {
    return this.write('PATCH', path, body, false);
  }

  /** Gives a command: its type and fields. */
  command(order) {
    return this.write('POST', '/v1/commands', { id: newId(), ...order }, !ONCE.includes(order.type));
  }

  /**
   * Sends a read to one node after the other without giving up on the earlier ones, and stays with the first that
   * responds. A slow link delays all nodes alike, so it causes no failover, which would abort commands in flight.
   */
  async #hedge(path, options) {
    const nodes = [...this.#nodes.slice(this.#place), ...this.#nodes.slice(0, this.#place)];
    const finished = new AbortController();
    const request = async (node) => {
      const began = performance.now();
      const signal = AbortSignal.any([finished.signal, this.#timeout(READ_MS)]);
      const outcome = await this.#answer(node, path, { ...options, signal }, READ_MS).then(
        (body) => ({ body }),
        (error) => (error instanceof Refused && error.status !== 503 ? { error } : Promise.reject(error)),
      );
      return { node, elapsed: performance.now() - began, body: null, error: null, ...outcome };
    };
    let turn = Promise.resolve();
    const requests = nodes.map((node) => {
      const sent = turn.then(() => request(node));
      turn = turn.then(() => new Promise((next) => {
        setTimeout(next, HEDGE_MS + this.latency);
        sent.catch(next);
      }));
      return sent;
    });
    const { node, elapsed, body, error } = await Promise.any(requests).catch(({ errors }) => {
      if (errors.every(({ name }) => name === 'TimeoutError')) this.latency = Math.max(this.latency, HEDGE_MS);
      if (nodes.length === 1) this.#pass(nodes[0]);
      throw errors.find((one) => one instanceof Refused) ?? new Silent();
    });
    finished.abort();
    this.latency = Math.min(Math.round(elapsed), LATENCY_MAX_MS);
    if (node !== nodes[0]) this.#pass(nodes[0], node);
    if (node === this.node) this.#reached(node);
    if (error) throw error;
    return body;
  }

  #timeout(ms) {
    return AbortSignal.timeout(ms + ROUND_TRIPS * this.latency);
  }

  /** Retries a write under one key until its outcome is known. Without keys, only an idempotent one is retried. */
  async #submit(path, options, timeout, isIdempotent) {
    if (!this.#hasKeys) return this.#ask(path, options, timeout, isIdempotent);
    const keyed = { ...options, headers: { ...options.headers, 'Idempotency-Key': newId() } };
    let deadline = null;
    for (;;) {
      try {
        return await this.#ask(path, keyed, timeout, false);
      } catch (error) {
        // The rejection of a retry for load or quorum says nothing about the first attempt.
        const inconclusive = deadline ? [429, 503, 504] : [504];
        if (error instanceof Refused && !inconclusive.includes(error.status)) throw error;
      }
      if (deadline) await sleep(RETRY_PAUSE_MS);
      deadline ??= performance.now() + RETRY_MS;
      if (!this.#isOpen || performance.now() > deadline) throw new Silent(true);
    }
  }

  /** Tries each node once, in turn. */
  async #ask(path, options, timeout, mayRepeat) {
    let refused = null;
    for (let tries = 0; tries < this.#nodes.length; tries += 1) {
      const node = this.node;
      try {
        const answer = await this.#answer(node, path, options, timeout);
        this.#reached(node);
        return answer;
      } catch (error) {
        if (error instanceof Refused && error.status !== 503) {
          this.#reached(node);
          throw error;
        }
        if (error instanceof Refused) refused = error;
        this.#pass(node);
        // A node that answers 503 has done nothing.
        if (!mayRepeat && !(error instanceof Refused)) throw new Silent(true);
      }
    }
    throw refused ?? new Silent();
  }

  async #answer(node, path, options, patience) {
    const timeout = this.#timeout(patience);
    // A file transfer can slow other requests enough to cause a failover, which must not abort it.
    const signal = patience === FILE_MS ? timeout : AbortSignal.any([timeout, this.#leaving.signal]);
    const headers = { ...options.headers, Authorization: `Bearer ${this.#token}` };
    if (node === location.origin) headers['X-Requested-With'] = 'strowger';
    const answer = await fetch(node + path, { credentials: 'omit', signal, ...options, headers });
    if (answer.ok) this.#hasKeys = answer.headers.has('Strowger-Idempotency-Window-Ms');
    if (answer.status === 204) return null;
    if ((answer.ok && options.isFile) || answer.headers.get('Content-Type')?.startsWith('audio/')) return answer.blob();
    const body = await answer.json();
    if (!answer.ok) throw new Refused(answer.status, body.error);
    return body;
  }

  /** Fails over to a node whose response passes `test`, if there is one. */
  async prefer(path, test) {
    const from = this.node;
    const others = this.#nodes.filter((node) => node !== from);
    const ask = async (node) => (test(await this.#answer(node, path, { cache: 'no-store' }, READ_MS)) ? node : Promise.reject());
    await Promise.any(others.map(ask)).then((node) => this.#pass(from, node), () => {});
  }

  #reached(node) {
    if (node === this.#good) return;
    this.#good = node;
    this.#moved(node);
  }

  /** Fails over from `node`, unless another request has done so already. */
  #pass(node, next = this.#nodes[this.#place + 1]) {
    if (node !== this.node) return;
    this.#endStream();
    if (this.#nodes.length === 1) return;
    this.#place = Math.max(this.#nodes.indexOf(next), 0);
    this.#leaving.abort();
    this.#leaving = new AbortController();
  }

  /**
   * Learns the addresses of all nodes, which serve the same port. One that this browser does not reach, such as a
   * node behind a proxy, is left out: to wait for it would only cost time.
   */
  async learnNodes() {
    // A DNS name resolves to the service addresses, which fail over by themselves.
    if (!/^([\d.]+|\[.*\]|localhost)$/.test(location.hostname)) return;
    const addresses = await this.read(ADDRESSES);
    const port = location.port && `:${location.port}`;
    // Only a node on this computer can name others on this computer.
    const named = addresses.filter((address) => isHere(location.hostname) || !isHere(address));
    const others = named.map((address) => {
      const scheme = isHere(address) ? 'http' : 'https';
      const host = address.includes(':') ? `[${address}]` : address;
      return `${scheme}://${host}${port}`;
    });
    const known = this.#nodes;
    const reached = await Promise.all(others.map((node) => known.includes(node) || this.#isReached(node)));
    this.#nodes = [...new Set([this.node, location.origin, ...others.filter((_, place) => reached[place])])];
    this.#place = 0;
  }

  async #isReached(node) {
    const answer = this.#answer(node, ADDRESSES, { cache: 'no-store' }, READ_MS);
    return answer.then(() => true, () => false);
  }

  /** Follows the events until `close`. When its node dies, the next one goes on. */
  async follow() {
    while (this.#isOpen) {
      const node = this.node;
      const began = Date.now();
      const wasOpen = await this.#stream(node);
      if (!this.#isOpen) return;
      if (wasOpen) this.#pass(node);
      // A request finds out whether the node is dead or has only no place for another reader.
      this.#changed();
      if (Date.now() - began < REST_MS) await sleep(REST_MS);
      // Firefox delays a WebSocket by up to 60 s after repeated failures, so an outage is probed over HTTP.
      while (this.#isOpen && !wasOpen && !(await this.#isReady())) {
        this.#changed();
        await sleep(REST_MS);
      }
    }
  }

  #isReady() {
    return this.read(ADDRESSES).then(() => true, (error) => error instanceof Refused && !error.isTransient);
  }

  /** Reads the events of one node. True if there was a connection. */
  #stream(node) {
    return new Promise((done) => {
      let wasOpen = false;
      // A browser can send the token in no other header of a WebSocket.
      const names = ['strowger', `bearer.${this.#token}`];
      const socket = new WebSocket(`${node.replace(/^http/, 'ws')}/v1/events?from=now`, names);
      // A dead connection reports its close only after a long timeout.
      const end = () => {
        clearTimeout(timeout);
        socket.close();
        done(wasOpen);
      };
      const timeout = setTimeout(end, READ_MS + ROUND_TRIPS * this.latency);
      socket.onopen = () => {
        clearTimeout(timeout);
        wasOpen = true;
        this.#changed();
      };
      socket.onmessage = ({ data }) => {
        const event = JSON.parse(data);
        this.#received(event);
        // The inbox follows messages with its own long poll.
        if (event.type !== 'interaction.message') this.#changed();
      };
      socket.onclose = end;
      this.#endStream = end;
    });
  }
}
