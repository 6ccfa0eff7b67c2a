// A message's attachments: images and fax pages in place, and a download for each file.

import { say } from '../say.js';
import { Component, h } from '../vendor/preact.js';
import { attempt, store } from './store.js';
import { Button, html, joined } from './ui.js';
/** @import { Attachment } from './types.js' */

/** Previews load one at a time, because a browser has six connections per host. @type {Promise<unknown>} */
let loading = Promise.resolve();

/** @param {string} path The conversation's. @param {{id: string, name: string}} attachment */
export const download = (path, { id, name }) => attempt(async () => {
  // With the sender's media type, the file could run as a page of this origin.
  const file = new Blob([await store.link.download(`${path}/attachments/${id}`)], { type: 'application/octet-stream' });
  const href = URL.createObjectURL(file);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  URL.revokeObjectURL(href);
});

/** @typedef {{path: string, label: string, isPage: boolean}} PreviewProps */
/** @typedef {{url: string, isZoomed: boolean, hasFailed: boolean}} PreviewState */

/**
 * An image that loads when it scrolls into view. Its box has a fixed height, so that the transcript does not jump.
 * @extends {Component<PreviewProps, PreviewState>}
 */
class Preview extends Component {
  state = { url: '', isZoomed: false, hasFailed: false };
  #observer = new IntersectionObserver((entries) => entries.some(({ isIntersecting }) => isIntersecting) && this.#load());
  #isMounted = true;
  /** @type {{current: Element | null}} */
  #box = { current: null };

  componentDidMount() {
    if (this.#box.current) this.#observer.observe(this.#box.current);
  }

  componentWillUnmount() {
    this.#isMounted = false;
    this.#observer.disconnect();
    URL.revokeObjectURL(this.state.url);
  }

  #load() {
    this.#observer.disconnect();
    loading = loading.then(async () => {
      const image = this.#isMounted && await store.link.download(this.props.path);
      URL.revokeObjectURL(this.state.url);
      if (image && this.#isMounted) this.setState({ url: URL.createObjectURL(image), hasFailed: false });
    }).catch(() => this.setState({ hasFailed: true }));
  }

  render() {
    const [{ label, isPage }, { url, isZoomed, hasFailed }] = [this.props, this.state];
    if (hasFailed) return Button(say('preview_failed'), () => this.#load(), { tone: 'preview dim' });
    const toggle = () => this.setState({ isZoomed: !isZoomed }, () => this.#box.current?.scrollIntoView({ block: 'nearest' }));
    return html`
      <button ref=${this.#box} type="button" class="preview ${isPage ? 'sheet' : ''}" aria-label=${label} aria-expanded=${isZoomed} onClick=${toggle}>
        ${url && html`<img src=${url} alt=${label} onError=${() => this.setState({ hasFailed: true })} />`}
      </button>`;
  }
}

/** @param {string} path @param {Attachment} file */
function Previews(path, { id, name, previews, media_type: type }) {
  const isPage = previews > 1 || /pdf|tiff/.test(type);
  return Array.from({ length: previews }, (_, index) => h(Preview, {
    key: `${id} ${index}`,
    path: `${path}/attachments/${id}/preview?page=${index + 1}`,
    label: joined(name, isPage && say('page_number', { n: index + 1 })),
    isPage,
  }));
}

/** @param {string} path The conversation's. @param {Attachment[]} files */
export const Attachments = (path, files) => files.length > 0 && html`
  <p class="row previews">${files.flatMap((file) => Previews(path, file))}</p>
  <p class="row links">
    ${files.map((file) => Button(joined(file.name, `${Math.ceil(file.bytes / 1024)} KiB`), () => download(path, file), { tone: 'link', icon: 'paperclip' }))}
  </p>`;
