/**
 * The routes that a node answers itself: probes, metrics, status, health, scrub and OpenAPI.
 *
 * None of them goes through the log or to the leader, so they are answered without a quorum
 * and under overload.
 */
import type { ShardState } from '../../../core/locks/shards/shard-state.js';
import { METADATA_BYTES_MAX, OWNER_BYTES_MAX } from '../../../limits.js';
import type { Health, Verdict } from '../../../replica/read/health.js';
import { type ScrubService, scrubJson } from '../../../storage/scrub/scrub-status.js';
import type { StatusReply } from '../../../wire/client/query-reply.js';
import { healthJson, trafficJson } from '../../health/health-json.js';
import type { MemberPoll } from '../../health/member-poll.js';
import { READY_AGE_MS_MAX } from '../../limits.js';
import { inReplica } from '../../upstream/in-replica.js';
import { openApiOf } from '../api/openapi.js';
import type { Values } from '../api/requests.js';
import type { Route } from '../api/route.js';
import { answerBad, answerJson, type NodeInfo } from '../requests/answer.js';
import type { HttpCall } from '../requests/http-call.js';
import { statusJson, type ZoneSource } from './status-json.js';

const DISK_TOO_SLOW = 'the disk of this node is too slow';

/** What these routes use of the replica. */
export interface InspectedReplica {
  readonly term: number;
  health(): Health;
  verdict(): Verdict;
  status(): StatusReply;
  tryFlushDigest(): boolean;
}

export interface NodeRoutesOptions {
  readonly nodeId: number;
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  readonly version: string;
  readonly replica: InspectedReplica;
  readonly shards: () => ShardState;
  readonly scrub: ScrubService;
  readonly zones: ZoneSource;
  /** The other voters whose peer port this node cannot reach. */
  readonly unreachedVoters?: () => readonly number[];
  readonly silentMembers?: () => readonly number[];
  readonly memberPoll: MemberPoll;
}

/** The body of /metrics and its media type. */
export interface MetricsText {
  readonly type: string;
  readonly text: string;
}

export class NodeRoutes {
  constructor(
    private readonly options: NodeRoutesOptions,
    private readonly nodeInfo: () => NodeInfo,
    private readonly readMetrics: () => Promise<MetricsText>,
  ) {}

  /** @param prefix the path prefix under which the request came, '' for none */
  answer(call: HttpCall, route: Route, body: Values, prefix: string): void {
    const { nodeId, scrub, version } = this.options;
    switch (route.id) {
      case 'livez':
        answerJson(call, this.nodeInfo(), 200, { live: true, node: nodeId });
        return;
      case 'readyz':
        this.answerReady(call);
        return;
      case 'metrics':
        this.readMetrics()
          .then(({ type, text }) => call.answer(200, [['content-type', type]], text))
          .catch(call.onError);
        return;
      case 'health':
      case 'traffic':
        this.answerMembers(call, route);
        return;
      case 'openapi': {
        const servers = [{ url: prefix || '/' }];
        answerJson(call, this.nodeInfo(), 200, { ...openApiOf(version), servers });
        return;
      }
      case 'scrub':
        answerJson(call, this.nodeInfo(), 200, scrubJson(nodeId, scrub.status, null));
        return;
      case 'scrub-now': {
        const asked = scrub.begin();
        answerJson(call, this.nodeInfo(), 200, scrubJson(nodeId, scrub.status, asked));
        return;
      }
      case 'repair':
        this.answerRepair(call, String(body.get('actor')), String(body.get('reason')));
        return;
      default:
        this.answerStatus(call);
    }
  }

  private answerMembers(call: HttpCall, { id }: Route): void {
    const { memberPoll, clusterId, zones } = this.options;
    memberPoll
      .read()
      .then((round) => {
        const isHealth = id === 'health';
        const body = isHealth ? healthJson(round, clusterId, zones.majority) : trafficJson(round);
        answerJson(call, this.nodeInfo(), 200, body);
      })
      .catch(call.onError);
  }

  private answerStatus(call: HttpCall): void {
    if (call.isOver) return;
    const { replica, zones, clusterId } = this.options;
    if (inReplica(() => replica.tryFlushDigest())) {
      answerJson(call, this.nodeInfo(), 200, statusJson(replica.status(), zones, clusterId));
    } else {
      setImmediate(() => call.guard(() => this.answerStatus(call)));
    }
  }

  private answerRepair(call: HttpCall, actor: string, reason: string): void {
    const { nodeId, scrub } = this.options;
    if (actor === '' || Buffer.byteLength(actor) > OWNER_BYTES_MAX) {
      answerBad(call, this.nodeInfo(), 'actor', `give 1 to ${OWNER_BYTES_MAX} bytes`);
    } else if (reason === '' || Buffer.byteLength(reason) > METADATA_BYTES_MAX) {
      answerBad(call, this.nodeInfo(), 'reason', `give 1 to ${METADATA_BYTES_MAX} bytes`);
    } else {
      const asked = scrub.repair({ actor, reason });
      answerJson(call, this.nodeInfo(), 200, scrubJson(nodeId, scrub.status, asked));
    }
  }

  private answerReady(call: HttpCall): void {
    const health = this.options.replica.health();
    const { role, leaderId, ageMs } = health;
    const reason = whyNotReady(health);
    const ready = reason === '';
    const { nodeId: node, replica, shards } = this.options;
    // Terms and node ids can be compared only within one shard.
    const election = { term: replica.term, shard_number: shards().self };
    const body = { ready, node, role, leader_id: leaderId, age_ms: ageMs, reason, ...election };
    const links = {
      unreached_voters: this.options.unreachedVoters?.() ?? [],
      silent_followers: this.options.silentMembers?.().filter((id) => id !== leaderId) ?? [],
    };
    answerJson(call, this.nodeInfo(), ready ? 200 : 503, {
      ...body,
      ...links,
      ...replica.verdict(),
    });
  }
}

/** The reason for a 503 of /readyz; '' if the node is ready. */
export function whyNotReady(health: Health): string {
  const reason = whyNotServing(health);
  if (reason !== '') return reason;
  if (health.isStuck) return 'this node leads, but too few voters can store entries';
  if (health.isOutpaced) return DISK_TOO_SLOW;
  if (!health.awaitedVoters?.length) return '';
  return `this node waits for its links with node ${health.awaitedVoters.join(', ')}`;
}

/** Why requests cannot succeed at this node; '' if they can. */
export function whyNotServing(health: Health): string {
  if (health.isShuttingDown) return 'the node is stopping';
  if (health.isCertificateExpired) return 'the certificate of this node or of its CA has expired';
  if (health.hasLostEntries)
    return 'this node or the leader has lost entries that were acknowledged';
  if (health.leaderId === 0) return 'no leader is known';
  if (health.awaitedMembers?.length) {
    return `a new cluster needs every member; start node ${health.awaitedMembers.join(', ')}`;
  }
  if (health.role === 'leader') {
    return health.isServing ? '' : 'this node is the leader but is not ready yet';
  }
  if (health.isFetchingSnapshot) return 'this node is fetching a snapshot';
  if (health.ageMs <= READY_AGE_MS_MAX) return '';
  if (health.isDiskBehind) return DISK_TOO_SLOW;
  const isSilent = health.silenceMs > READY_AGE_MS_MAX;
  return isSilent ? 'the leader is silent' : 'this node is catching up with the leader';
}
