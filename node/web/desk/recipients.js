// The addressing of an e-mail reply. Recipients are always sent explicitly, so they are exactly those on screen.

/** @import { Thread } from './thread.js' */
/** @import { Addressing, Message } from './types.js' */

/** @param {string | null | undefined} a @param {string | null | undefined} b */
export const isSameAddress = (a, b) => a?.toLowerCase() === b?.toLowerCase();

/** The addresses in a field as typed or pasted, such as `"Meyer, Anna" <a@b.example>; c@d.example`. @param {string[]} typed */
export const parseAddresses = (typed) => typed.join(',').replace(/"[^"]*"\s*</g, '<').split(/[,;，；\n]|(?<=>)/)
  .map((part) => (/^[^@]*<(.*)>$/.exec(part)?.[1] ?? part).trim())
  .filter(Boolean);

/** @param {Thread} thread @param {boolean} isToAll @returns {Addressing} */
export const toCustomer = ({ defaults }, isToAll) =>
  ({ to: defaults?.to ?? [], cc: (isToAll && defaults?.cc) || [], reply_to: null, forward: null });

/** @param {Message} message @returns {Addressing} */
export const forwarding = ({ seq }) => ({ to: [], cc: [], reply_to: null, forward: seq });

/** @param {Thread} thread @param {Message} message @param {boolean} isToAll @returns {Addressing} */
export function answering({ defaults, row }, message, isToAll) {
  const author = message.third_party && message.from ? [message.from] : [row.address];
  const to = message.sender === 'customer' || !message.to.length ? author : message.to;
  // The defaults leave out the account's aliases, but cover only the customer's thread.
  const others = message.forwarded ? [...message.to, ...message.cc] : [...defaults?.to ?? [], ...defaults?.cc ?? []];
  for (const address of [...to, defaults?.from]) {
    // Only one each, because the masked addresses of a domain look alike.
    const index = others.findIndex((other) => isSameAddress(address, other));
    if (index >= 0) others.splice(index, 1);
  }
  return { to, cc: isToAll ? others : [], reply_to: message.seq, forward: null };
}
