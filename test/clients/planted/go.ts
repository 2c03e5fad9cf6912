/** Each omission as patches to the Go client. */
import type { Patch } from '../adapters/build.js';
import type { Plants } from './omissions.js';

const NO_CANCEL: Patch = ['acquire.go', 's.cancelLater(p)', ''];
const FROM_RECEIPT: Patch = ['acquire.go', 'safeDeadline(sentAt,', 'safeDeadline(now(),'];
const RELEASE_LOST = 'l.session.releaseLater(l.grant.ID, l.terms, unfinished)';
const ON_FAULT = 'c.seen[endpoint] = fault';
const NEW_KEY = 'if t, ok := r.body.(*terms); ok { r.key = newKey(); t.RequestID = r.key }';

export const GO: Plants = {
  'a new key for each acquire': [['acquire.go', 'newKey(), s.id', 'name, s.id']],
  'the same key on a retry': [['transport.go', ON_FAULT, `${ON_FAULT}; ${NEW_KEY}`]],
  'the cancel after an unknown outcome': [NO_CANCEL],
  'the cancel after an abort': [NO_CANCEL],
  'the release of a grant that won': [['cancels.go', 's.release(ctx, id, t, unused)', 'nil']],
  'the check of a replayed grant': [['acquire.go', 'l.grant.Replay || ', '']],
  'the renewal after a wait': [['acquire.go', '|| isOld', '|| isOld && false']],
  'counting from the send of an acquire': [FROM_RECEIPT],
  'counting from the send of a renewal': [
    ['session.go', 'extendLocked(renewal, r.sentAt)', 'extendLocked(renewal, now())'],
  ],
  'the margin': [['clock.go', '= 0.025', '= 0']],
  'the maximum hold': [['lease.go', 'l.grant.HoldMsMax == 0', 'true']],
  'one renewal for all leases': [['cleanup.go', 'delete(known, row.ID)', '']],
  'a state that reads the clock': [['lease.go', 'return l.checkLocked()', 'return l.err']],
  'a clock that counts a suspend': [['clock_linux.go', 'clockBoottime = 7', 'clockBoottime = 1']],
  'the release of a lost lease': [['lease.go', RELEASE_LOST, '']],
  'marking that release as unfinished': [
    ['lease.go', RELEASE_LOST, RELEASE_LOST.replace('unfinished', 'finished')],
  ],
  'the check for forced releases': [['session.go', 's.compare()', '']],
  'a thread of its own for the hook': [
    [
      'session.go',
      'began := now()\n\tif s.setAwaited',
      'began := now(); s.client.config.report(Activity{Kind: Renewed}); if s.setAwaited',
    ],
  ],
  'keeping the lock of running work': [
    ['work.go', 'l.terms.work != noWork || !releasesAll', 'false'],
  ],
};
