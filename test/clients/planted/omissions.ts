/** The safety rules that are removed from copies of the clients, to show that the suite notices. */
import type { Patch } from '../adapters/build.js';

/** For each omission, the scenario that must fail, and the failure that it must report. */
export const OMISSIONS = {
  'a new key for each acquire': ['new-key', /second acquire got|share a request id/],
  'the same key on a retry': ['same-key', /another request id/],
  'the cancel after an unknown outcome': ['cancel-unknown', /for a cancel/],
  'the cancel after an abort': ['abort-wait', /for a cancel/],
  'the release of a grant that won': ['abort-granted', /lock to be free|unused grant delays/],
  'the check of a replayed grant': ['replay-ended', /the client claims/],
  'the renewal after a wait': ['long-wait', /a lease after the wait/],
  'counting from the send of an acquire': ['slow-grant', /too late/],
  'counting from the send of a renewal': ['slow-renewal', /too late|the client claims/],
  'the margin': ['margin', /too late/],
  'the maximum hold': ['maximum-hold', /the client claims/],
  'one renewal for all leases': ['one-renewal', /leases took/],
  'a state that reads the clock': ['paused', /while another client/],
  'a clock that counts a suspend': ['suspend', /omits the suspend/],
  'the release of a lost lease': ['lost-unfinished', /for a release|no lock delay/],
  'marking that release as unfinished': ['lost-unfinished', /no lock delay/],
  'the check for forced releases': ['forced-release', /signal of a lost lease/],
  'a thread of its own for the hook': ['hung-callbacks', /a renewal while|of the \w+ loss/],
  'keeping the lock of running work': ['close-under-work', /freed under its work/],
} as const;

export type Omission = keyof typeof OMISSIONS;
export type Plants = Readonly<Record<Omission, readonly Patch[]>>;
