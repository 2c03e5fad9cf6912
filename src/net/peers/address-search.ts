/**
 * Chooses the address at which a member is dialled, when it may have moved.
 *
 * Other addresses are only asked for their identity. A hello would not do: it replaces this node's
 * link to whichever member answers there.
 */
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { isSameBytes } from '../../wire/disk/membership-record.js';
import type { PeerHello } from '../../wire/peer/messages.js';
import type { PeerMember } from './membership.js';
import { CredentialsRefused, type NodeEndpoint } from './node-socket.js';

export interface SearchPlan {
  /** The member's possible addresses, the preferred one first. */
  candidates(): readonly Endpoint[];
  /** Rejects unless a node of this cluster answers. */
  identify(address: NodeEndpoint): Promise<PeerHello>;
  /** The member has answered at an address that is not the current one. */
  onFound(): void;
}

export class AddressSearch {
  /** The address to dial. Null after another member answered there. */
  address: Endpoint | null;
  /** Where the member has answered instead. */
  private found: Endpoint | null = null;
  /** True if the running dial began after that answer. */
  private isLastChance = false;
  private readonly asking = new Set<string>();
  private readonly failures = new Map<string, Error>();

  constructor(
    private readonly member: Pick<PeerMember, 'nodeId' | 'diskId'>,
    private readonly plan: SearchPlan,
  ) {
    this.address = plan.candidates()[0] ?? null;
  }

  /** Why the other addresses did not do, for the log. */
  get reasons(): string[] {
    return this.otherFailures.map(({ message }) => message).sort();
  }

  get areCredentialsRefused(): boolean {
    return this.otherFailures.some((failure) => failure instanceof CredentialsRefused);
  }

  private get otherFailures(): Error[] {
    return [...this.failures].flatMap(([address, error]) => (this.isCurrent(address) ? [] : error));
  }

  onDial(): void {
    this.isLastChance = this.found !== null;
  }

  onLinkUp(): void {
    this.found = null;
    this.isLastChance = false;
    this.failures.clear();
  }

  get isPreferred(): boolean {
    const [preferred] = this.plan.candidates();
    return preferred !== undefined && this.isCurrent(formatEndpoint(preferred));
  }

  /** Returns to the preferred address if the member answers there. Resolves with whether it has. */
  async tryPreferred(): Promise<boolean> {
    const [preferred] = this.plan.candidates();
    if (preferred === undefined || !(await this.answersAt(preferred))) return false;
    this.address = preferred;
    this.onLinkUp();
    return true;
  }

  onOtherMember(): void {
    this.address = null;
  }

  /**
   * Returns true if the address has changed. It changes only if it failed although the member was
   * known to run, so a member that is merely starting is still reached by the preferred route.
   */
  onDialFailed(): boolean {
    if (this.found !== null && (this.isLastChance || this.address === null)) {
      this.address = this.found;
      this.onLinkUp();
      return true;
    }
    for (const candidate of this.plan.candidates()) void this.ask(candidate);
    return false;
  }

  private isCurrent(address: string): boolean {
    return this.address !== null && formatEndpoint(this.address) === address;
  }

  private async ask(candidate: Endpoint): Promise<void> {
    if (this.found !== null || !(await this.answersAt(candidate)) || this.found !== null) return;
    this.found = candidate;
    this.plan.onFound();
  }

  /** False also for the current address, and for one that is being asked already. */
  private async answersAt(candidate: Endpoint): Promise<boolean> {
    const address = formatEndpoint(candidate);
    if (this.isCurrent(address) || this.asking.has(address)) return false;
    const { nodeId, diskId } = this.member;
    this.asking.add(address);
    const answer = await this.plan
      .identify({ ...candidate, nodeId })
      .catch((error: Error) => error);
    this.asking.delete(address);
    if (answer instanceof Error) this.failures.set(address, answer);
    else if (answer.nodeId !== nodeId) {
      this.failures.set(address, new Error(`${address} is node ${answer.nodeId}`));
    } else if (!isSameBytes(answer.diskId, diskId)) {
      this.failures.set(address, new Error(`${address} has another data directory`));
    } else return !this.isCurrent(address);
    return false;
  }
}
