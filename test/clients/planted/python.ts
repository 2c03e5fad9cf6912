/** Each omission as patches to the Python client. */
import type { Patch } from '../adapters/build.js';
import type { Plants } from './omissions.js';

const CLEANUP = 'holdfast/_cleanup.py';
const CLOCK = 'holdfast/_clock.py';
const CORE = 'holdfast/_core.py';
const HOLD = 'holdfast/_hold.py';
const LEASE = 'holdfast/_lease.py';
const SESSION = 'holdfast/_session.py';
const NO_CANCEL: Patch = [
  CORE,
  'session.cleanup.cancel_later(asked)',
  'del session.pending[asked["request_id"]]',
];
const FROM_RECEIPT: Patch = [CORE, 'grant, latest, sent_at)', 'grant, latest, _clock.now())'];
const RELEASE_LOST = 'self.release_later(hold.id, hold.asked, "unfinished")';

export const PYTHON: Plants = {
  'a new key for each acquire': [[CORE, '"request_id": new_id()', '"request_id": name']],
  'the same key on a retry': [
    [
      'holdfast/_transport.py',
      'step = retry.step(outlook)',
      'step = retry.step(outlook); request.body["request_id"] += "x" * (step != "at once")',
    ],
  ],
  'the cancel after an unknown outcome': [NO_CANCEL],
  'the cancel after an abort': [NO_CANCEL],
  'the release of a grant that won': [
    [CLEANUP, 'block(self.release(scope, lease_id, asked, "unused"))', 'pass'],
  ],
  'the check of a replayed grant': [[CORE, 'grant["replay"] or ', '']],
  'the renewal after a wait': [[CORE, ' or is_old', '']],
  'counting from the send of an acquire': [FROM_RECEIPT],
  'counting from the send of a renewal': [
    [SESSION, 'extend(reply.body, reply.sent_at)', 'extend(reply.body, _clock.now())'],
  ],
  'the margin': [[CLOCK, 'MARGIN_SHARE = 0.025', 'MARGIN_SHARE = 0']],
  'the maximum hold': [[HOLD, 'self.grant["hold_ms_max"]', '0']],
  'one renewal for all leases': [
    [
      SESSION,
      'self.cleanup.compare()',
      '[block(self.verify(self.scope, hold, {})) for hold in list(self.holds.values())]',
    ],
  ],
  'a state that reads the clock': [
    [LEASE, 'return self._hold.state()\n', 'return self._hold._state\n'],
  ],
  'a clock that counts a suspend': [[CLOCK, ', _BOOTTIME)', ', time.CLOCK_MONOTONIC)']],
  'the release of a lost lease': [[CLEANUP, RELEASE_LOST, 'pass']],
  'marking that release as unfinished': [
    [CLEANUP, RELEASE_LOST, RELEASE_LOST.replace('unfinished', '')],
  ],
  'the check for forced releases': [[SESSION, 'self.cleanup.compare()', 'pass']],
  'a thread of its own for the hook': [
    [CLEANUP, 'start_thread(notice)', 'self._session.transport._activities.post(notice)'],
  ],
  'keeping the lock of running work': [
    ['holdfast/_session_state.py', 'self.kept.add(hold)', 'pass'],
  ],
};
