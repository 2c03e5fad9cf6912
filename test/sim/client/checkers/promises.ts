/** Checks that a call that resolves has what it promised. */
import { Verdict } from '../../checkers/verdict.js';
import type { Claim, ClusterLease, Resolution } from '../history.js';
import { inMs, type Leases } from './leases.js';

type Of<Kind extends Claim['kind']> = Extract<Claim, { kind: Kind }>;
/** Whether a promise is broken, and the words for it. */
type Breach = readonly [isBroken: boolean, words: string];

function ofAcquire({ asked, mode, holdUntilMs }: Of<'acquire'>, lease: ClusterLease): Breach[] {
  const { holdMsMin, holdMsMax, lockDelayMs } = lease.options;
  const untilMs = holdMsMax === 0 ? 0 : lease.sinceMs + holdMsMax;
  const isLimited = holdMsMax > 0 && holdMsMax <= (asked.holdMsMax ?? 0);
  return [
    [asked.mode === 'exclusive' && mode !== 'exclusive', `the lease is ${mode}`],
    [holdMsMin < (asked.holdMsMin ?? 0), `the minimum hold is ${holdMsMin} ms`],
    [lockDelayMs < (asked.lockDelayMs ?? 0), `the lock delay is ${lockDelayMs} ms`],
    [asked.holdMsMax !== undefined && !isLimited, `the maximum hold is ${holdMsMax} ms`],
    [holdUntilMs !== untilMs, `its maximum hold ends at ${untilMs}, not at ${holdUntilMs}`],
  ];
}

function breachesOf(claim: Claim, lease: ClusterLease): Breach[] {
  switch (claim.kind) {
    case 'acquire':
      return ofAcquire(claim, lease);
    case 'reentry':
      return [
        [claim.isLate === true, 'the withLock of its context had ended'],
        [claim.isAborted === true, 'its signal had aborted'],
        [(claim.expectedRevision ?? lease.token) < lease.token, 'its revision is outdated'],
      ];
    case 'upgrade':
      return [[claim.mode !== 'exclusive', `the lease is ${claim.mode}`]];
    case 'acquireInOrder':
      return [[claim.isExpired, 'the lease is lost']];
    case 'withLock':
      return [
        [['forced', 'taken_over'].includes(claim.leaseEnd), `its release said ${claim.leaseEnd}`],
      ];
  }
}

export function checkPromises(resolutions: readonly Resolution[], leases: Leases): Verdict {
  const verdict = new Verdict('promises');
  for (const { atUs, processId, token, claim } of resolutions) {
    const lease = leases.get(token);
    const breaches: Breach[] = lease ? breachesOf(claim, lease) : [[true, 'it was not granted']];
    const broken = breaches.find(([isBroken]) => isBroken);
    verdict.demand(broken === undefined, () => {
      const call = `client ${processId}'s ${claim.kind} of token ${token}`;
      return `at ${inMs(atUs)} ${call} resolved, but ${broken?.[1]}`;
    });
  }
  return verdict;
}
