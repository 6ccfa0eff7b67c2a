// Reloads the page if one of its modules fails to load, as when the network changes or the node fails meanwhile.
// The browser would leave it blank.

{
  const RETRY_MS = 1000;
  // A reload during the outage would show the browser's error page.
  const retry = () => setTimeout(() => fetch('/health/live').then(() => location.reload(), retry), RETRY_MS);
  window.addEventListener('error', ({ target }) => target instanceof HTMLScriptElement && retry(), { capture: true });
}
