// Embeds the Strowger agent desktop in a page. The types are at /agent/embed.d.ts.

/** Long enough for the desktop to retry a command on other nodes. */
const DIAL_TIMEOUT_MS = 60_000;

/** @type {typeof import('./embed.js').embed} */
export function embed(container, { server = import.meta.url } = {}) {
  const { origin } = new URL(server);
  const events = new EventTarget();
  const frame = document.createElement('iframe');
  let isLoggedIn = false;

  /** @param {MessageEvent} message */
  function receive(message) {
    if (message.origin !== origin || message.source !== frame.contentWindow) return;
    const { event, detail } = message.data;
    if (event === 'state') isLoggedIn = detail.agent !== null;
    events.dispatchEvent(new CustomEvent(event, { detail }));
  }

  window.addEventListener('message', receive);
  frame.title = 'Agent desktop';
  frame.allow = 'microphone; autoplay; speaker-selection';
  frame.src = `${origin}/agent/embed?${new URLSearchParams({ origin: location.origin })}`;
  Object.assign(frame.style, { display: 'block', width: '100%', height: '100%', minHeight: '480px', border: '0' });
  container.append(frame);

  return {
    frame,
    dial: (number, data = {}) => new Promise((resolve, reject) => {
      if (!isLoggedIn || !frame.contentWindow) throw new Error('Log in to the agent desktop first.');
      const { port1, port2 } = new MessageChannel();
      frame.contentWindow.postMessage({ request: 'dial', number, data }, origin, [port2]);
      const timer = setTimeout(reject, DIAL_TIMEOUT_MS, new Error('The desktop did not respond. The call may have been placed.'));
      port1.onmessage = ({ data: { call, error } }) => {
        clearTimeout(timer);
        port1.close();
        if (error) reject(new Error(error));
        else resolve(call);
      };
    }),
    on(name, listener) {
      const forward = (/** @type {Event} */ event) => listener(/** @type {CustomEvent} */ (event).detail);
      events.addEventListener(name, forward);
      return () => events.removeEventListener(name, forward);
    },
    destroy() {
      window.removeEventListener('message', receive);
      frame.remove();
    },
  };
}
