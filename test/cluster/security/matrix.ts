/**
 * Sends every command and route of the schema as every caller over every transport, and compares
 * who is refused with expected-verbs.ts.
 */
import { WebSocket } from 'ws';
import { ACQUIRE } from '../../../src/gateway/http/api/batch-items.js';
import { pathParameter, type Route } from '../../../src/gateway/http/api/route.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { COMMAND_ROWS, Commands } from '../../../src/schema/commands.js';
import type { CommandRow, FieldRow } from '../../../src/schema/define.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import type { Cluster } from '../harness/cluster.js';
import type { HttpClient } from '../harness/http-client.js';
import { waitFor } from '../harness/wait-for.js';
import { expectedVerb } from './expected-verbs.js';
import {
  expectedVerdict,
  type MatrixCaller,
  PLACES,
  type Place,
  UNKNOWN_ID,
  USED_ID,
  type Verdict,
} from './matrix-callers.js';
import { bearer } from './operator.js';
import { upgradeStatus, Wire } from './wire.js';

/** No such node, so a transfer or a promotion is refused after its authorization. */
const NO_NODE = 99;
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** The ways in which a command can name a lock; '' if it names none. */
function namingFields(command: CommandRow | undefined): string[] {
  if (command === Commands.Renew || command === Commands.Upgrade) return ['lease'];
  const fields = command?.fields.filter(({ name }) => name === 'name' || name === 'prefix') ?? [];
  return fields.length === 0 ? [''] : fields.map(({ name }) => name);
}

function sample({ name, type, min }: FieldRow): PackValue {
  if (name === 'node_id') return NO_NODE;
  if (name === 'action') return 2;
  if (type === 'uint') return Math.max(1, min);
  if (type === 'bool') return true;
  if (type === 'id') return UNKNOWN_ID;
  if (type === 'array') return name === 'settings' ? [[1, 1]] : [1];
  return 'x'.repeat(Math.max(1, min));
}

function operationFor(command: CommandRow, caller: MatrixCaller, field: string, place: Place) {
  const needed = command.fields.filter(
    ({ isNeeded, name }) => isNeeded || ['unfinished', 'unused', 'not_after'].includes(name),
  );
  const fields = Object.fromEntries(needed.map((each) => [each.key, sample(each)]));
  if (field !== '') fields[field] = field === 'lease' ? caller.leases[place] : `${place}x`;
  if (command === Commands.Hello) fields['credential'] = caller.token;
  const session = command.session === 'needed' ? caller.session : null;
  const acknowledged = command === Commands.Acknowledge ? 0 : null;
  return operationOf(command, fields as never, { request: USED_ID, session, acknowledged });
}

function verdictOf({ code, fields }: Reply, command: CommandRow): Verdict | string {
  if (code === ErrorCode.Forbidden) return 'forbidden';
  if (code === ErrorCode.Unauthenticated) return 'unauthenticated';
  // A request that is malformed, or not served at all, would show nothing about authorization.
  const isLate = command === Commands.Transfer || command === Commands.Relay;
  const isUnserved = code < 0 || code > ErrorCode.Unauthenticated;
  return (code === ErrorCode.BadRequest && !isLate) || isUnserved ? `${code} ${fields}` : 'allowed';
}

export class Matrix {
  readonly holes: string[] = [];
  /** The number of requests, by transport. */
  readonly cells = new Map<string, number>();

  private adminToken: string | null = null;

  constructor(
    private readonly cluster: Cluster,
    private readonly http: HttpClient,
  ) {}

  async run(callers: readonly MatrixCaller[]): Promise<void> {
    const leader = await this.cluster.leader();
    this.adminToken = callers.find(({ isAdmin }) => isAdmin)?.token ?? null;
    const runAs = async (caller: MatrixCaller): Promise<void> => {
      for (const nodeId of this.cluster.nodeIds) {
        const where = nodeId === leader ? 'the leader' : `follower ${nodeId}`;
        await this.runBinary(caller, nodeId, where, nodeId === leader);
        await this.runRoutes(caller, this.urlOf(nodeId, caller), where);
      }
    };
    await Promise.all(callers.map(runAs));
  }

  private urlOf(nodeId: number, { tls }: MatrixCaller): string {
    return this.cluster.httpUrl(nodeId).replace('http:', tls ? 'https:' : 'http:');
  }

  private note(
    transport: string,
    what: string,
    caller: MatrixCaller,
    found: string,
    wanted: Verdict,
  ) {
    this.cells.set(transport, (this.cells.get(transport) ?? 0) + 1);
    if (found === wanted) return;
    this.holes.push(`${what} as ${caller.name}, ${transport}: ${found}, not ${wanted}`);
  }

  private async runBinary(caller: MatrixCaller, nodeId: number, where: string, isLeader: boolean) {
    const url = this.urlOf(nodeId, caller);
    const { tls } = caller;
    // Each is opened when its turn comes, because a node closes a connection that sends no hello.
    const transports = [
      ['TCP', () => Wire.tcp(this.cluster.endpoint(nodeId), tls?.ca, tls), caller.token],
      ['WebSocket', () => Wire.webSocket(url, {}, tls), caller.token],
      ['WebSocket with a header', () => Wire.webSocket(url, bearer(caller.token), tls), null],
      ['a relay', () => this.relayed(caller, nodeId), caller.token],
    ] as const;
    for (const [name, open, token] of isLeader ? transports.slice(0, -1) : transports) {
      const wire = await open();
      const transport = `${name} to ${where}`;
      if (typeof wire === 'number') {
        const found = wire === 401 ? 'unauthenticated' : String(wire);
        this.note(transport, 'upgrade', caller, found, expectedVerdict(caller, 'self', null));
        continue;
      }
      await wire.hello(token);
      await wire.call(operationOf(Commands.SessionAttach, caller));
      const leads = isLeader || name === 'a relay';
      const commands = COMMAND_ROWS.filter(
        (each) => each !== Commands.Relay && (leads || !each.needsLeader),
      );
      await Promise.all(commands.map((each) => this.runCommand(transport, wire, caller, each)));
      await this.runCommand(transport, wire, caller, Commands.Relay);
      wire.close();
    }
  }

  /**
   * An administrator asks for it, whose rights must not pass to the caller. Like an upgrade, it
   * resolves with a number if it is refused, as it is for a certificate that is not accepted.
   */
  private async relayed({ tls }: MatrixCaller, nodeId: number): Promise<Wire | number> {
    const wire = Wire.tcp(this.cluster.endpoint(nodeId), tls?.ca, tls);
    await wire.hello(this.adminToken);
    const { code } = await wire.relay();
    if (code === ErrorCode.Ok) return wire;
    wire.close();
    return code === ErrorCode.Unauthenticated ? 401 : code;
  }

  private async runCommand(
    transport: string,
    wire: Wire,
    caller: MatrixCaller,
    command: CommandRow,
  ) {
    for (const field of namingFields(command)) {
      for (const place of field === '' ? [null] : PLACES) {
        const reply = await wire.call(operationFor(command, caller, field, place ?? 'in/'));
        const wanted = expectedVerdict(caller, expectedVerb(command.name), place);
        const what = `${command.name} ${field} ${place ?? ''}`;
        this.note(transport, what, caller, verdictOf(reply, command), wanted);
      }
    }
  }

  private async runRoutes(caller: MatrixCaller, url: string, where: string) {
    const cases = ROUTES.flatMap((route) => {
      // A certificate that is not accepted is refused before its route is known.
      if (caller.tls && caller.verbs === null && route.verb === null) return [];
      const fields =
        route.verb === 'watch'
          ? [route.id === 'watch-prefix' ? 'prefix' : 'name']
          : namingFields(route.id === 'history' ? Commands.History : route.command);
      return fields.flatMap((field) =>
        (field === '' ? [null] : PLACES).map((place) => ({ route, field, place })),
      );
    });
    const run = async ({ route, field, place }: (typeof cases)[number]): Promise<void> => {
      const { path, body, headers } = requestFor(route, caller, field, place ?? 'in/');
      const wanted = expectedVerdict(caller, expectedVerb(route.id), place);
      const what = `${route.id} ${field} ${place ?? ''}`;
      // A follower that has not reached the leader yet has given no verdict.
      const { status, text } = await waitFor(what, async () => {
        const answer = await this.http.ask(route.method, url + path, {
          body,
          headers,
          tls: caller.tls,
        });
        return answer.json?.error?.code === 'NOT_LEADER' ? null : answer;
      });
      const transport = `${route.kind === 'stream' ? 'SSE' : 'HTTP'} to ${where}`;
      this.note(transport, what, caller, statusVerdict(route, status, text), wanted);
      if (route.kind !== 'stream') return;
      const socket = new WebSocket(url.replace('http', 'ws') + path, { ...caller.tls, headers });
      const found = statusVerdict(route, await upgradeStatus(socket), '');
      socket.terminate();
      this.note(`WebSocket stream to ${where}`, what, caller, found, wanted);
    };
    // All callers run at once. With all their routes too, a request would wait behind thousands.
    for (const each of cases) await run(each);
    await this.runBatch(caller, url, where);
  }

  /** Each item is judged as it is alone, whatever becomes of the others. */
  private async runBatch(caller: MatrixCaller, url: string, where: string) {
    const numbered = (place: Place) => ({
      name: `${place}numbered`,
      session_id: hex(caller.session),
      sequence: 1 + PLACES.indexOf(place),
    });
    const items = PLACES.flatMap((place) => [
      { place, id: 'acquire', members: numbered(place) },
      { place, id: 'acquire', members: { name: `${place}x`, request_id: USED_ID } },
      {
        place,
        id: 'acquire',
        members: { name: 'in/x', more_names: [`${place}y`], request_id: USED_ID },
      },
      { place: null, id: 'release', members: { lease_id: hex(UNKNOWN_ID) } },
    ]);
    const body = { requests: items.map(({ id, members }) => ({ [id]: members })) };
    const post = (path: string, body: object) =>
      waitFor(path, async () => {
        const question = { body, headers: headersOf(caller), tls: caller.tls };
        const answer = await this.http.ask('POST', url + path, question);
        return answer.text.includes('"NOT_LEADER"') ? null : answer;
      });
    // These attach the session, so that the same items of the batch can take its fast path.
    for (const place of PLACES) {
      const { name, ...members } = numbered(place);
      const { status, text } = await post(`/v1/locks/${encodeURIComponent(name)}/acquire`, members);
      const found = statusVerdict(ACQUIRE.route, status, text);
      const wanted = expectedVerdict(caller, expectedVerb('acquire'), place);
      this.note(`HTTP to ${where}`, `acquire with a sequence ${place}`, caller, found, wanted);
    }
    const { status, json, text } = await post('/v1/batch', body);
    for (const [at, { id, place }] of items.entries()) {
      const route = ROUTES.find((each) => each.id === id)!;
      const found = statusVerdict(route, json.statuses?.[at] ?? status, text);
      const wanted = expectedVerdict(caller, expectedVerb(id), place);
      this.note(`a batch to ${where}`, `${id} ${place ?? ''}`, caller, found, wanted);
    }
  }
}

function statusVerdict(route: Route, status: number, text: string): Verdict | string {
  if (status === 401) return 'unauthenticated';
  if (status === 403) return 'forbidden';
  const isServed = [101, 200, 409, 410].includes(status) || route.id === 'readyz';
  return isServed || (status === 400 && route.id === 'transfer') ? 'allowed' : `${status} ${text}`;
}

function headersOf({ token, secret }: MatrixCaller): Record<string, string> {
  const deadline = { 'holdfast-deadline-ms': '60000' };
  return { ...bearer(token), 'holdfast-session-secret': hex(secret), ...deadline };
}

function requestFor(route: Route, caller: MatrixCaller, field: string, place: Place) {
  const isOfOwn = field === 'lease' || route.command === Commands.SessionRenew;
  const known: Record<string, unknown> = {
    name: field === 'lease' ? place + caller.name : `${place}x`,
    prefix: `${place}x`,
    lease_id: hex(isOfOwn ? caller.leases[place] : UNKNOWN_ID),
    session_id: hex(isOfOwn ? caller.session : UNKNOWN_ID),
    secret: hex(UNKNOWN_ID),
    node_id: NO_NODE,
    request_ids: ['x'],
    sequences: [1],
    acknowledged: [0],
    requests: [{ release: { lease_id: hex(UNKNOWN_ID) } }],
  };
  const subject = pathParameter(route.path);
  const path = route.path.replace(/\{.*\}/, encodeURIComponent(String(known[subject] ?? 'x')));
  const parameters = [...route.query, ...route.body].filter(
    ({ name, isNeeded }) => isNeeded || name === field || name === 'not_after',
  );
  const values = Object.fromEntries(
    parameters.map(({ name, type }) => [name, known[name] ?? (type === 'count' ? 1 : 'x')]),
  );
  if (route.isNamed) values['request_id'] = USED_ID;
  if (route.id === 'force-release') values['any'] = true;
  const headers = headersOf(caller);
  if (route.method === 'POST') return { path, body: values, headers };
  return { path: `${path}?${new URLSearchParams(values as never)}`, body: undefined, headers };
}
