/**
 * Decides what the caller of one peer connection may ask for, from its certificate and its token.
 *
 * In plain text a caller is trusted to be the node that it claims to be, so only `tls: required`
 * protects the port. A backup needs permission in both cases.
 */
import { type PeerHelloReply, PeerVerdict } from '../../wire/peer/messages.js';
import type { DropReason, PortPolicy } from '../port-policy.js';
import type { SocketOrigin } from '../socket-origin.js';

const NOT_READY: PeerHelloReply = {
  verdict: PeerVerdict.NotBootstrapped,
  text: 'it cannot check credentials yet',
};

const BAD_CERTIFICATE: PeerHelloReply = {
  verdict: PeerVerdict.Unauthenticated,
  text: 'the certificate was not accepted; the log of the refusing node says why',
};

/** Each check returns null if the request is allowed, and otherwise the reply that refuses it. */
export class PeerAccess {
  #token: Uint8Array | null = null;
  /** A permission is asked for once, because each question is audited. */
  private isBackupAllowed = false;

  constructor(
    readonly origin: SocketOrigin,
    private readonly policy: PortPolicy,
  ) {}

  /** Returns false for a second token. Otherwise it calls `then` once the token can be judged. */
  setToken(token: Uint8Array, then: () => void): boolean {
    if (this.#token !== null) return false;
    this.#token = token;
    if (this.policy.prepareToken === undefined) then();
    else this.policy.prepareToken(this.origin, token, then);
    return true;
  }

  /** Acting as node `nodeId`. */
  checkNode(nodeId: number): PeerHelloReply | null {
    if (!this.origin.isTls || (nodeId > 0 && this.origin.nodeId === nodeId)) return null;
    const detail = `it claims to be node ${nodeId} and has ${this.certificate}`;
    return this.refuse('certificate', `this needs the certificate of node ${nodeId}`, detail);
  }

  /** Offering a bootstrap record. */
  checkOffer(isListed: (nodeId: number) => boolean): PeerHelloReply | null {
    const { isTls, nodeId } = this.origin;
    if (!isTls || (nodeId !== 0 && isListed(nodeId))) return null;
    const detail = `it offers a bootstrap record and has ${this.certificate}`;
    return this.refuse('certificate', 'this needs the certificate of a member', detail);
  }

  /** Reading the bootstrap record. A node needs it before it is a member, in order to join. */
  checkIdentity(): PeerHelloReply | null {
    return !this.origin.isTls || this.origin.nodeId !== 0 ? null : this.checkBackup();
  }

  checkBackup(): PeerHelloReply | null {
    return this.isBackupAllowed ? null : this.recheckBackup();
  }

  recheckBackup(): PeerHelloReply | null {
    const lacksToken = this.origin.certificateFault !== undefined && this.#token === null;
    const isAllowed = !lacksToken && this.policy.mayBackUp(this.origin, this.#token);
    this.isBackupAllowed = isAllowed === true;
    if (isAllowed === null) return NOT_READY;
    if (isAllowed) return null;
    return this.refuse('credentials', 'this needs a token or certificate that may take backups');
  }

  private get certificate(): string {
    const { nodeId, certificateName } = this.origin;
    if (nodeId !== 0) return `the certificate of node ${nodeId}`;
    return certificateName === null ? 'no node certificate' : 'a client certificate';
  }

  private refuse(refusal: DropReason, text: string, detail?: string): PeerHelloReply {
    const { address, certificateFault } = this.origin;
    if (certificateFault !== undefined && this.#token === null) {
      this.policy.onRefused('peer', 'certificate', address, certificateFault);
      return BAD_CERTIFICATE;
    }
    this.policy.onRefused('peer', refusal, address, detail);
    return { verdict: PeerVerdict.Unauthenticated, text };
  }
}
