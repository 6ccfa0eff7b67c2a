// The texts of the pages, in the language of the browser unless the person chose the other one.

import en from './en.js';
import zh from './zh.js';

const texts = { en, zh };
export let language =
  localStorage.getItem('language') ?? (navigator.language.startsWith('zh') ? 'zh' : 'en');

/** The text of this name. Values stand in it in braces, such as {name}. */
export function say(name, values = {}) {
  const text = (texts[language] ?? en)[name] ?? name;
  return text.replace(/\{(\w+)\}/g, (_, value) => String(values[value] ?? ''));
}

/** Switches the language without a reload, which would end a softphone call. */
export function changeLanguage() {
  language = language === 'zh' ? 'en' : 'zh';
  localStorage.setItem('language', language);
  sayAll();
}

/** Puts the texts into the elements of the page that name one. */
export function sayAll() {
  document.documentElement.lang = language;
  for (const element of document.querySelectorAll('[data-say]')) {
    element.textContent = say(element.dataset.say);
  }
  for (const element of document.querySelectorAll('[data-hint]')) {
    element.setAttribute('placeholder', say(element.dataset.hint));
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

/** The time zone of the site; that of this computer until the exchange has told it. */
let timeZone;

/** Hours from 0 to 23, in every language. */
const HOUR = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' };

/** @type {Map<string, Intl.DateTimeFormat>} */
const dateFormats = new Map();

/** Creating a formatter is too slow for every render. @param {string} locale @param {object} options */
function dateFormat(locale, options) {
  const key = JSON.stringify([locale, options]);
  const format = dateFormats.get(key) ?? new Intl.DateTimeFormat(locale, options);
  dateFormats.set(key, format);
  return format;
}

/** Shows times by the clock of this zone, if the browser knows it. */
export function useZone(name) {
  if (!name || name === timeZone) return;
  try {
    dateFormat(language, { timeZone: name });
    timeZone = name;
  } catch {
    timeZone = undefined;
  }
}

/** A time in milliseconds by the clock of the site, such as 22:57. */
export function timeOfDay(ms) {
  return dateFormat(language, { ...HOUR, timeZone }).format(new Date(ms));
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
  const shown = dateFormat(language, { ...format, timeZone }).format(time);
  return isToday(text) ? say('today_at', { time: shown }) : shown;
}

/** A day such as 2026-11-24 as people write it. Other texts stay as they are. */
export function dayText(text) {
  if (!/^\d{4}-\d\d-\d\d$/.test(text)) return text;
  // The day has no time zone.
  const format = { day: 'numeric', month: 'short', year: 'numeric', timeZone: 'UTC' };
  return dateFormat(language, format).format(new Date(text));
}

/** An amount, a number or a day as people write it. */
export function valueText(text) {
  if (!/^-?\d+(\.\d+)?$/.test(text)) return dayText(text);
  return new Intl.NumberFormat(language, { maximumFractionDigits: 2 }).format(Number(text));
}

/** A time of the past as people say it: the hour if it was today, else the day. */
export function moment(text) {
  const time = new Date(text);
  if (Number.isNaN(time.getTime())) return '';
  const format = isToday(text) ? HOUR : { day: 'numeric', month: 'short', year: '2-digit' };
  const shown = dateFormat(language, { ...format, timeZone }).format(time);
  return isToday(text) ? say('today_at', { time: shown }) : shown;
}
