// The SIP dialog of the softphone's call, kept outside the page. After a reload, or in another tab, a re-INVITE in that
// dialog offers a new WebRTC session (RFC 3261 §14, RFC 8842 §5.5). The PBX keeps the leg, so a hold, consult,
// conference or recording continues, unlike with an INVITE with Replaces.

/** @import { SipRequest } from '../jssip.js' */

/**
 * @typedef {object} SavedCall
 * @property {string} callId
 * @property {string} local Our From header, with its tag.
 * @property {string} remote Our To header, with its tag.
 * @property {string} target The PBX's Contact.
 * @property {string} contact Our Contact, by which the PBX finds our connection after a failover.
 * @property {string} instance
 * @property {number} cseq
 * @property {string} name
 * @property {number} since
 * @property {boolean} isMuted
 */

/** By then the PBX has ended a leg without audio or signalling. */
const EXPIRY_MS = 60_000;
/** Above any CSeq that JsSIP has used since the last re-INVITE. It starts below 10,000. */
const CSEQ_STEP = 20_000;

/** @param {string} extension */
const storageKey = (extension) => `call ${extension}`;

/** @param {string} extension @param {SavedCall} call */
export const saveCall = (extension, call) => localStorage.setItem(storageKey(extension), JSON.stringify({ call, at: Date.now() }));

/** @param {string} extension */
export const forgetCall = (extension) => localStorage.removeItem(storageKey(extension));

/** @param {string} extension @returns {SavedCall | null} */
export function savedCall(extension) {
  const { call, at } = JSON.parse(localStorage.getItem(storageKey(extension)) ?? '{}');
  if (Date.now() - at < EXPIRY_MS) return call;
  forgetCall(extension);
  return null;
}

/** The dialog of an INVITE that we answer. @param {SipRequest} invite */
export const dialogOf = (invite) => ({
  callId: invite.call_id,
  local: `${invite.getHeader('To')};tag=${invite.to_tag}`,
  remote: invite.getHeader('From') ?? '',
  target: String(invite.parseHeader('Contact').uri),
  cseq: 0,
});

/**
 * Turns an unsent INVITE into a re-INVITE. JsSIP cannot restore a dialog, but builds one from the response.
 * @param {SipRequest} invite @param {SavedCall} call
 */
export function continueDialog(invite, call) {
  call.cseq += CSEQ_STEP;
  // JsSIP needs a parsed URI to acknowledge a rejection.
  const ruri = invite.ruri.constructor.parse(call.target);
  Object.assign(invite, { ruri, call_id: call.callId, cseq: call.cseq });
  const headers = { 'Call-ID': call.callId, From: call.local, To: call.remote, CSeq: `${call.cseq} INVITE` };
  for (const [name, value] of Object.entries(headers)) invite.setHeader(name, value);
}
