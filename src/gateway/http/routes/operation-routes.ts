/**
 * The routes that become an operation. Reads go to the local replica, and writes to the leader.
 *
 * Everything that can be validated without the replica is validated here, before an exchange
 * starts.
 */

import { randomUUID } from 'node:crypto';
import { MS_PER_S } from '../../../collections/units.js';
import {
  REQUEST_DEADLINE_MAX_MS,
  REQUEST_ID_BYTES_MAX,
  WAIT_UNLIMITED_MS,
} from '../../../limits.js';
import { newToken } from '../../../net/bearer-token.js';
import { Commands, isAccessChange, isConfigChange, mayNarrow } from '../../../schema/commands.js';
import { hexOf } from '../../../views/event-json.js';
import type { ExplainSteps } from '../../../views/explain/question.js';
import { explainSteps } from '../../../views/explain/search.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import { CallerPools } from '../../upstream/caller-pools.js';
import type { Forwarding } from '../../upstream/leader-upstream.js';
import type { Upstream } from '../../upstream/upstream.js';
import {
  ANONYMOUS_CALLER,
  type UpstreamCaller,
  withAddress,
} from '../../upstream/upstream-caller.js';
import type { LeaderAwareReplica, UpstreamPool } from '../../upstream/upstream-pool.js';
import { requestSlip } from '../api/request-slips.js';
import { BadParameter, checkTogether, type Values, withQuery } from '../api/requests.js';
import { bytesOfHex } from '../api/responses.js';
import { HttpHeader, pathParameter, type Route } from '../api/route.js';
import { askedOptions, type Names, routeOperation } from '../api/route-operation.js';
import type { HttpEngine } from '../engines/engine.js';
import { answerBad, answerNoSecret, answerOverloaded, type NodeInfo } from '../requests/answer.js';
import type { GatedReplica, HttpCaller } from '../requests/authentication.js';
import type { Headers, HttpCall } from '../requests/http-call.js';
import { KEY_WITH_SEQUENCE, keyFault } from '../requests/idempotency-key.js';
import { PacedCallers, type ResultsReplica } from '../requests/paced-callers.js';
import { deadlineOf } from '../requests/request-head.js';
import { sampledTraceId } from '../requests/traceparent.js';
import { AlternativeCheck } from './alternative-check.js';
import { awaitShards, type SyncingReplica } from './await-shards.js';
import { Exchange, type ForwardedRequest, type NamedSession } from './exchange.js';
import { ExplainExchange } from './explain-exchange.js';
import { answerHistory, readHistoryAsk } from './history-route.js';
import { LeaseNameCheck } from './lease-name-check.js';

export interface OperationRoutesOptions extends Forwarding {
  readonly nodeId: number;
  readonly engine: HttpEngine;
  readonly replica: LeaderAwareReplica & GatedReplica & SyncingReplica & ResultsReplica;
  readonly meter: OperationMeter;
}

export interface OperationMeter {
  /** `seconds` are counted from the start of the exchange. */
  onAnswered(routeId: string, status: number, seconds: number): void;
  onSequence(): void;
}

/** An operation's request id and session. */
interface Named {
  readonly names: Names;
  readonly session: NamedSession | null;
}

function headersOf({ command }: Route): Headers | undefined {
  const isAboutSession = command === Commands.SessionOpen || command === Commands.SessionRenew;
  return isAboutSession ? TAKES_SEQUENCES : undefined;
}

function mayBeAlternative({ command }: Route, values: Values): boolean {
  return command === Commands.BindingSet && values.has('issuer_name') && !values.get('wide');
}

/** A request whose parameters are valid. */
interface ValidRequest {
  readonly route: Route;
  readonly subject: string;
  readonly values: Values;
  readonly named: Named;
  readonly deadlineMs: number;
}

const TAKES_SEQUENCES: Headers = [[HttpHeader.Sequences, '1']];
const NO_TARGET = { name: null, session: null, request: null, lease: null };

/** The steps of an explain route that has no lock name; null for every other route. */
function explainStepsOf({ id }: Route, { subject }: Names): ExplainSteps | null {
  if (id === 'explain-request') return explainSteps({ ...NO_TARGET, request: String(subject) });
  if (!(subject instanceof Uint8Array)) return null;
  if (id === 'explain-lease') return explainSteps({ ...NO_TARGET, lease: subject });
  return id === 'explain-session' ? explainSteps({ ...NO_TARGET, session: subject }) : null;
}

export class OperationRoutes {
  private readonly upstreams: CallerPools;
  private readonly pacedCallers: PacedCallers;
  /** Consecutive requests mostly have the same session, above all those of a batch. */
  private lastSession: NamedSession | null = null;

  constructor(
    private readonly options: OperationRoutesOptions,
    private readonly nodeInfo: () => NodeInfo,
  ) {
    this.upstreams = new CallerPools(options.replica, options.nodeId, options);
    this.pacedCallers = new PacedCallers(options.replica);
  }

  /** Operations that were sent and not answered, waits included. */
  get unanswered(): number {
    return this.upstreams.unanswered;
  }

  /** Answers pending requests with UNKNOWN_OUTCOME. */
  close(): void {
    this.upstreams.close();
  }

  /** The way to the leader for `count` acquires and releases; null if a limit may refuse one. */
  upstreamFor(caller: HttpCaller, count: number): Upstream | null {
    const sender = caller.isPrincipal ? caller : ANONYMOUS_CALLER;
    return this.upstreams.take(sender, caller.identity, false, count)?.toLeader() ?? null;
  }

  start(call: HttpCall, caller: HttpCaller, route: Route, subject: string, body: Values): void {
    const values = withQuery(body, call.head.query, route.query);
    if (values instanceof BadParameter) {
      answerBad(call, this.nodeInfo(), values.field, values.message);
      return;
    }
    const fault = checkTogether(route, values) ?? requestSlip(route, values);
    if (fault !== null) {
      answerBad(call, this.nodeInfo(), fault.field, fault.message);
      return;
    }
    const named = this.namesOf(call, route, subject, values);
    if (named === null) return;
    const deadlineMs = deadlineOf(call.head);
    if (deadlineMs === 0) {
      const message = `give 1 to ${REQUEST_DEADLINE_MAX_MS} ms, not '${call.head.deadline}'`;
      answerBad(call, this.nodeInfo(), 'holdfast-deadline-ms', message);
      return;
    }
    const sender = this.senderOf(call, caller, route);
    const pool = this.upstreams.take(sender, caller.identity, route.command?.priority === 'high');
    if (pool === null) {
      answerOverloaded(call, this.nodeInfo());
      return;
    }
    const startedMs = performance.now();
    const done = (status: number): void => {
      const seconds = (performance.now() - startedMs) / MS_PER_S;
      this.options.meter.onAnswered(route.id, status, seconds);
    };
    const request = { route, subject, values, named, deadlineMs };
    const lease = values.get('lease_id');
    const checksLease = route.checksLeaseName && lease instanceof Uint8Array;
    if (!checksLease && !mayBeAlternative(route, values)) {
      this.send(call, pool, request, done);
      return;
    }
    const msLeft = (): number =>
      Math.max(1, deadlineMs - Math.floor(performance.now() - startedMs));
    const proceed = (): void => this.send(call, pool, { ...request, deadlineMs: msLeft() }, done);
    if (checksLease) {
      const asked = { route, caller, name: subject, lease };
      const { access } = this.options.replica;
      const check = new LeaseNameCheck(call, access, asked, this.nodeInfo, done);
      check.start(pool.local, deadlineMs, proceed);
    } else {
      const asked = {
        binding: { ...Object.fromEntries(values), principal: subject },
        msLeft,
        proceed,
      };
      new AlternativeCheck(call, pool.local, asked, this.nodeInfo, done).start();
    }
  }

  private send(
    call: HttpCall,
    pool: UpstreamPool,
    { route, subject, values, named, deadlineMs }: ValidRequest,
    done: (status: number) => void,
  ): void {
    const { nodeInfo } = this;
    if (route.id === 'history') {
      const ask = readHistoryAsk(values);
      if (ask instanceof BadParameter) done(answerBad(call, nodeInfo(), ask.field, ask.message));
      else answerHistory(call, pool, ask, deadlineMs, nodeInfo).then(done, call.onError);
      return;
    }
    const upstream = route.kind === 'read' ? pool.local : pool.toLeader();
    if (upstream === null) {
      answerOverloaded(call, nodeInfo());
      return;
    }
    const steps = explainStepsOf(route, named.names);
    if (steps !== null) {
      new ExplainExchange(call, upstream, steps, deadlineMs, nodeInfo, done).start();
      return;
    }
    // The node draws a new token, and only its hash goes into the log.
    const drawn = route.command === Commands.TokenAdd ? newToken() : null;
    const given: Record<string, PackValue> = drawn ? { tokenHash: drawn.hash } : {};
    if (route.carriesSecret && named.session) given['secret'] = named.session.secret;
    if (call.routing !== null) Object.assign(given, call.routing);
    const waitMs = Number(values.get('wait_ms') ?? 0);
    const forwarded = {
      route,
      operation: routeOperation(route, values, named.names, given),
      asked: {
        subject,
        leaseId: hexAt(values, 'lease_id'),
        nodeId: Number(values.get('node_id') ?? 0),
        key: typeof named.names.request === 'string' ? named.names.request : '',
        sequenced: call.sequenced,
        more: drawn
          ? { token: drawn.token, token_id: drawn.id }
          : askedOptions(route, subject, values),
      },
      deadlineMs,
      waitMs: waitMs === WAIT_UNLIMITED_MS ? Number.POSITIVE_INFINITY : waitMs,
      answersQueued: values.get('answer_queued') === true,
      session: route.carriesSecret ? null : named.session,
      headers: headersOf(route),
      awaitShards: this.waitForShards(route, deadlineMs),
    };
    const isPaced = route.command === Commands.Acquire || route.command === Commands.SessionOpen;
    if (isPaced && named.session === null) {
      upstream.nameCaller(this.pacedCallers.numberOf(call.head, route.id));
    }
    new Exchange(call, upstream, forwarded, nodeInfo, done).start();
  }

  private waitForShards({ command }: Route, deadlineMs: number): ForwardedRequest['awaitShards'] {
    const { replica } = this.options;
    if (!command?.isLogged || !isConfigChange(command) || !replica.syncStatus().syncing) return;
    const untilMs = performance.now() + deadlineMs;
    return (reply) => awaitShards(replica, reply, untilMs, mayNarrow(command.number));
  }

  /** The operation's request id and session. Null if the call was rejected. */
  private namesOf(call: HttpCall, route: Route, subject: string, values: Values): Named | null {
    const parameter = pathParameter(route.path);
    const isId = parameter === 'lease_id' || parameter === 'session_id';
    const id = isId ? bytesOfHex(subject) : null;
    if (isId && id === null) {
      answerBad(call, this.nodeInfo(), parameter, 'give 32 hexadecimal digits');
      return null;
    }
    const request = route.isNamed ? this.requestOf(call, route, values) : null;
    if (request === undefined) return null;
    const session = this.sessionOf(call, route, id, values);
    if (session === undefined) return null;
    const sequence = values.get('sequence');
    if (typeof sequence === 'number' && session !== null) {
      call.sequenced = { sequence, session_id: session.idText };
      if (route.isNamed) this.options.meter.onSequence();
    }
    const names = {
      subjectName: parameter,
      subject: parameter === '' ? null : (id ?? subject),
      request,
      session: route.carriesSecret ? id : (session?.id ?? null),
      acknowledged: values.get('acknowledged') ?? null,
      trace: sampledTraceId(call.head.trace),
    };
    return { names, session };
  }

  /** The request id or the sequence; undefined if the call was rejected. */
  private requestOf(call: HttpCall, route: Route, values: Values): string | number | undefined {
    const { head } = call;
    const sequence = values.get('sequence') as number | undefined;
    if (sequence !== undefined && head.key === '') return sequence;
    const advice =
      sequence === undefined
        ? keyFault(route, head, this.options.engine.name === 'uws')
        : KEY_WITH_SEQUENCE;
    if (advice !== '') {
      answerBad(call, this.nodeInfo(), HttpHeader.Key, advice);
      return undefined;
    }
    const given = head.key !== '' ? head.key : values.get('request_id');
    if (given === undefined) call.drawnKey = randomUUID();
    const key = String(given ?? call.drawnKey);
    const keyBytes = given === undefined ? key.length : Buffer.byteLength(key);
    if (keyBytes > 0 && keyBytes <= REQUEST_ID_BYTES_MAX) return key;
    const message = `the key has ${keyBytes} bytes; give 1 to ${REQUEST_ID_BYTES_MAX}, or no key`;
    answerBad(call, this.nodeInfo(), 'request_id', message);
    return undefined;
  }

  /** The session and its secret; null for none; undefined if the call was rejected. */
  private sessionOf(
    call: HttpCall,
    route: Route,
    pathId: Uint8Array | null,
    values: Values,
  ): NamedSession | null | undefined {
    const named = values.get('session_id');
    const id = route.session === 'path' ? pathId : named instanceof Uint8Array ? named : null;
    if (route.session === 'none' || id === null) return null;
    const { lastSession } = this;
    if (lastSession?.id === id && lastSession.secretText === call.head.secret) return lastSession;
    const secret = bytesOfHex(call.head.secret);
    if (secret === null) {
      answerNoSecret(call, this.nodeInfo());
      return undefined;
    }
    this.lastSession = { id, secret, idText: hexOf(id), secretText: hexOf(secret) };
    return this.lastSession;
  }

  /** The audit event of an access change has the caller's address. */
  private senderOf(call: HttpCall, caller: HttpCaller, { command }: Route): UpstreamCaller {
    const sender = caller.isPrincipal ? caller : ANONYMOUS_CALLER;
    const isAudited =
      command && isAccessChange(command) && caller.identity.rights.has(command.verb);
    return isAudited ? withAddress(sender, call.head.peer.address) : sender;
  }
}

function hexAt(values: ReadonlyMap<string, PackValue>, name: string): string {
  const value = values.get(name);
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : '';
}
