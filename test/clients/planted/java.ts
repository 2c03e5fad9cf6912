/** Each omission as patches to the Java client. */
import type { Patch } from '../adapters/build.js';
import { JAVA_MAIN } from '../adapters/java.js';
import type { Plants } from './omissions.js';

function patch(type: string, text: string, replacement: string): Patch {
  return [`${JAVA_MAIN}/${type}.java`, text, replacement];
}

const NO_CANCEL = patch('Attempt', 'isInDoubt && session.isOpen()', 'false');
const RELEASE_LOST = 'send(Release.Kind.UNFINISHED, (reply, error) -> {});';
const NEW_KEY = 'if (sequences != null && wasSent) operation[1] = sequences.take();';

export const JAVA: Plants = {
  'a new key for each acquire': [
    patch('Attempt', 'session.sequences.take()', '1'),
    patch('Attempt', '} else {\n      settle();', '} else {'),
  ],
  'the same key on a retry': [patch('Call', 'connection = over;', `connection = over; ${NEW_KEY}`)],
  'the cancel after an unknown outcome': [NO_CANCEL],
  'the cancel after an abort': [NO_CANCEL],
  'the release of a grant that won': [
    patch('Attempt', 'error == null && reply.has(CancelReply.LEASE)', 'false'),
  ],
  'the check of a replayed grant': [patch('Acquire', 'reply.isReplay() || ', '')],
  'the renewal after a wait': [patch('Acquire', ' || isOld', '')],
  'counting from the send of an acquire': [patch('Acquire', 'answered.firstSentAt', 'Clock.now()')],
  'counting from the send of a renewal': [patch('Session', 'sent.sentAt', 'Clock.now()')],
  'the margin': [patch('Clock', '= 0.025', '= 0')],
  'the maximum hold': [patch('Hold', 'if (grant.maxHoldMs() > 0) {', 'if (false) {')],
  'one renewal for all leases': [patch('Session', 'unseen.remove(', 'unseen.get(')],
  'a state that reads the clock': [patch('Hold', 'Clock.now() < safeUntil', 'true')],
  'a clock that counts a suspend': [
    patch('Clock', 'lead == null ? -awake : lead + UPTIME_STEP', '0'),
    patch('Clock', 'uptimeLead != null && uptimeLead > lead', 'false'),
  ],
  'the release of a lost lease': [patch('Hold', RELEASE_LOST, '')],
  'marking that release as unfinished': [
    patch('Hold', RELEASE_LOST, RELEASE_LOST.replace('UNFINISHED', 'FINISHED')),
  ],
  'the check for forced releases': [patch('Session', ' compare();', '')],
  'a thread of its own for the hook': [patch('Callbacks', 'losses.submit(', 'reports.execute(')],
  'keeping the lock of running work': [patch('Closing', 'hold.isAtWork || !releasesAll', 'false')],
};
