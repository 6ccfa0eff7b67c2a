// The current language and its texts, which the node assembles from `languages` and the site's translations.

const RETRY_MS = 1000;

/**
 * @typedef {Record<string, string | Partial<Record<Intl.LDMLPluralRule, string>>>} Texts
 * @typedef {{code: string, names: Record<string, string>, desktop: Texts, login: Record<string, string>}} Language
 */

/** @returns {Promise<Language>} */
async function fetchLanguage(node = location.origin) {
  const preferred = [localStorage.getItem('language'), ...navigator.languages].filter(Boolean);
  const response = await fetch(`${node}/page/language.json?${new URLSearchParams({ preferred: preferred.join() })}`);
  if (!response.ok) throw new Error(response.statusText);
  return response.json();
}

/** A page has nothing to show without its texts. @returns {Promise<Language>} */
const untilFetched = () => fetchLanguage().catch(() => new Promise((resolve) => setTimeout(() => resolve(untilFetched()), RETRY_MS)));

export const current = await untilFetched();

/** The locale for numbers and dates: the browser's regional variant of the language, if it has one. */
export const locale = () => navigator.languages.find((tag) => tag.startsWith(`${current.code}-`)) ?? current.code;

/**
 * Switches the language without a reload, which would end a softphone call.
 * @param {string} code @param {string} [node] The node in use, since the page's own may have failed.
 */
export async function selectLanguage(code, node) {
  localStorage.setItem('language', code);
  Object.assign(current, await fetchLanguage(node));
  document.documentElement.lang = current.code;
}
