// The texts of the pages, and times and numbers in the current locale.

import { current, locale } from './language.js';

/** The text of this name. Values stand in it in braces, such as {name}, and {n} selects its plural form. */
export function say(name, values = {}) {
  const entry = current.desktop[name] ?? name;
  const text = typeof entry === 'string' ? entry : entry[new Intl.PluralRules(current.code).select(values.n)] ?? entry.other;
  return text.replace(/\{(\w+)\}/g, (_, value) => String(values[value] ?? ''));
}

/** Puts the texts into the elements of the page that name one. */
export function sayAll() {
  document.documentElement.lang = current.code;
  for (const element of document.querySelectorAll('[data-say]')) {
    element.textContent = say(element.dataset.say);
  }
}

/** Milliseconds as 0:42, 12:03 or 1:02:03. */
export function clock(ms) {
  const s = Math.max(0, Math.floor(ms / 1000) || 0);
  const two = (number) => String(number).padStart(2, '0');
  const minutes = Math.floor(s / 60);
  if (minutes < 60) return `${minutes}:${two(s % 60)}`;
  return `${Math.floor(minutes / 60)}:${two(minutes % 60)}:${two(s % 60)}`;
}

/** A round duration in its largest whole unit, such as 20 sec or 4 hr. */
export function durationText(ms) {
  const [unit, size] = [['hour', 3_600_000], ['minute', 60_000]].find(([, size]) => ms >= 5 * 60_000 && ms % size === 0) ?? ['second', 1000];
  return new Intl.NumberFormat(locale(), { style: 'unit', unit }).format(ms / size);
}

/** A rate in parts per thousand as a percentage, or a dash for null. @param {number | null} permille */
export function percent(permille) {
  return permille === null ? '–' : new Intl.NumberFormat(locale(), { style: 'percent', maximumFractionDigits: 1 }).format(permille / 1000);
}

/** The time zone of the site; that of this computer until the exchange has told it. */
let timeZone;

/** Hours from 0 to 23, in every language. */
const HOUR = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' };

/** @type {Map<string, Intl.DateTimeFormat>} */
const dateFormats = new Map();

/** Creating a formatter is too slow for every render. @param {string} tag @param {object} options */
function dateFormat(tag, options) {
  const key = JSON.stringify([tag, options]);
  const format = dateFormats.get(key) ?? new Intl.DateTimeFormat(tag, options);
  dateFormats.set(key, format);
  return format;
}

/** Shows times by the clock of this zone, if the browser knows it. */
export function useZone(name) {
  if (!name || name === timeZone) return;
  try {
    dateFormat(locale(), { timeZone: name });
    timeZone = name;
  } catch {
    timeZone = undefined;
  }
}

/** A time in milliseconds by the clock of the site, such as 22:57. */
export function timeOfDay(ms) {
  return dateFormat(locale(), { ...HOUR, timeZone }).format(new Date(ms));
}

/** True for a time of the present day. */
export function isToday(text) {
  const time = new Date(text);
  if (Number.isNaN(time.getTime())) return false;
  const day = dateFormat('en', { timeZone, dateStyle: 'short' });
  return day.format(time) === day.format(new Date());
}

/** The day of the site so many days after a time in milliseconds, such as 2026-11-24. */
export function dayAfter(ms, days) {
  const time = new Date(ms + days * 86_400_000);
  return dateFormat('sv-SE', { timeZone, dateStyle: 'short' }).format(time);
}

/** A time to come as people say it: the hour if it is today, else day and hour. Other texts stay as they are. */
export function appointment(text) {
  const time = new Date(text);
  if (!/T.*Z$/.test(text ?? '') || Number.isNaN(time.getTime())) return text ?? '';
  const format = isToday(text) ? HOUR : { weekday: 'short', day: 'numeric', month: 'short', ...HOUR };
  const shown = dateFormat(locale(), { ...format, timeZone }).format(time);
  return isToday(text) ? say('today_at', { time: shown }) : shown;
}

/** A day such as 2026-11-24 as people write it. Other texts stay as they are. */
export function dayText(text) {
  if (!/^\d{4}-\d\d-\d\d$/.test(text)) return text;
  // The day has no time zone.
  const format = { day: 'numeric', month: 'short', year: 'numeric', timeZone: 'UTC' };
  return dateFormat(locale(), format).format(new Date(text));
}

/** An amount, a number or a day as people write it. */
export function valueText(text) {
  if (!/^-?\d+(\.\d+)?$/.test(text)) return dayText(text);
  return new Intl.NumberFormat(locale(), { maximumFractionDigits: 2 }).format(Number(text));
}

/** A time of the past as people say it: the hour if it was today, else the day. */
export function moment(text) {
  const time = new Date(text);
  if (Number.isNaN(time.getTime())) return '';
  const format = isToday(text) ? HOUR : { day: 'numeric', month: 'short', year: 'numeric' };
  const shown = dateFormat(locale(), { ...format, timeZone }).format(time);
  return isToday(text) ? say('today_at', { time: shown }) : shown;
}
