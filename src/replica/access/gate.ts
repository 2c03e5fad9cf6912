/** Authentication and authorization for what does not arrive as a command: routes and backups. */
import { wordsOf } from '../../collections/bytes.js';
import type { Verb } from '../../schema/verbs.js';
import type { Origin } from '../base/origin.js';
import { type Credential, type Identity, NOBODY } from '../connections/identity.js';
import { addressRetryMs, failedLoginRetryMs } from '../quotas/node-quotas.js';
import { type Attempt, hasVerb, note, onDenied } from './authorize.js';
import type { AccessContext } from './context.js';
import type { AccessPolicy } from './policy.js';
import { followAccess, needsConfirmation } from './review.js';

export class AccessGate implements AccessPolicy {
  constructor(private readonly state: AccessContext) {}

  get isTlsRequired(): boolean {
    return this.state.machine.access.cluster.isTlsRequired;
  }

  get isAuthEnabled(): boolean {
    const { access, machine } = this.state;
    return machine.access.cluster.isAuthEnabled || access.identities.isUnsure;
  }

  get isUnsure(): boolean {
    return this.state.access.identities.isUnsure;
  }

  /** True when this node may be behind, so that a refusal should wait for a linearizable read. */
  get mayBeBehind(): boolean {
    return needsConfirmation(this.state);
  }

  credentialOf({ certificateName }: Origin, token: Uint8Array | null): Credential {
    const tokenHash = token === null ? null : this.state.access.port.hashToken(token);
    return { tokenHash, certificateName, isNode: false };
  }

  identify(credential: Credential): Identity {
    const { access } = this.state;
    followAccess(this.state);
    return access.identities.identify(credential, access.port.unixMs());
  }

  knows(credential: Credential): boolean {
    return this.state.access.identities.knows(credential);
  }

  /** The names of a lease that `identity` may use: none if it has ended, null if it is unknown. */
  namesOfLease({ principal }: Identity, id: Uint8Array): readonly Uint8Array[] | null {
    const [id0 = 0, id1 = 0, id2 = 0, id3 = 0] = Int32Array.from(wordsOf(id));
    const lease = this.state.machine.readLease(principal, id0, id1, id2, id3);
    if (lease.name !== null) return [lease.name, ...(lease.moreNames ?? [])];
    return lease.state === 'ended' ? [] : null;
  }

  /** Counts, logs and audits a refusal. Returns what the caller is told. */
  deny(
    attempt: Attempt,
    credential: Credential,
    origin: Origin,
  ): { code: number; message: string } {
    const { identities, port } = this.state.access;
    if (attempt.identity === NOBODY) port.onUnauthenticated(identities.causeOf(credential), origin);
    return onDenied(this.state, attempt);
  }

  /** Audits a privileged request that was allowed and is not itself written to the log. */
  noteAllowed(attempt: Attempt): void {
    note(this.state, attempt, 0);
  }

  /** Counts a request against its address's rate. Returns 0, or the ms until it may be sent. */
  addressRetryMs(address: string, isHighPriority: boolean): number {
    return addressRetryMs(this.state, address, isHighPriority);
  }

  /** The same for a failed login. */
  failedLoginRetryMs(origin: Origin): number {
    return failedLoginRetryMs(this.state, origin);
  }

  mayBackUp(origin: Origin, token: Uint8Array | null): boolean {
    const credential = this.credentialOf(origin, token);
    const identity = this.identify(credential);
    const verb: Verb = 'backup';
    const attempt = { identity, verb, subject: verb, name: '', address: origin.address };
    const isAllowed = hasVerb(identity, verb);
    if (isAllowed) this.noteAllowed(attempt);
    else this.deny(attempt, credential, origin);
    return isAllowed;
  }
}
