/** What an HTTP route is, and how the route of a command is derived from the schema. */
import type { CommandRow, FieldRow, HttpBinding } from '../../../schema/define.js';
import type { Verb } from '../../../schema/verbs.js';

/** In a body a parameter has its JSON type. In a query or a path it is text. */
export type ParameterType = 'text' | 'count' | 'flag' | 'id' | 'names' | 'counts' | 'items';

export interface Parameter {
  readonly name: string;
  readonly type: ParameterType;
  readonly isNeeded: boolean;
  readonly meaning: string;
  /** The field of the command that receives the value, if any. */
  readonly field?: FieldRow;
  /** Without a field: the feature level of the release that added it, for member-order.ts. */
  readonly level?: number;
}

export interface Route extends Omit<HttpBinding, 'answer'> {
  /** The operationId in OpenAPI, and the `route` label of metrics. */
  readonly id: string;
  /** What serves it: the leader, the local replica, an event stream, or the gateway itself. */
  readonly kind: 'leader' | 'read' | 'stream' | 'own';
  readonly meaning: string;
  /** What the caller needs while authentication is on; null for a probe. */
  readonly verb: Verb | null;
  /** The command that a request becomes, if it becomes exactly one. */
  readonly command?: CommandRow;
  /** True when that command has the session's secret as a field, and needs no attachment. */
  readonly carriesSecret?: boolean;
  /** True when the command takes no name, so the gateway checks the path against the lease. */
  readonly checksLeaseName?: boolean;
  /** True when the operation has a request id: Idempotency-Key, request_id, or a random one. */
  readonly isNamed: boolean;
  /** Where the request may give a session id whose secret comes in a header. */
  readonly session: 'none' | 'optional' | 'path';
  readonly query: readonly Parameter[];
  readonly body: readonly Parameter[];
  /** The name of the JSON Schema of a 200 response; '' when that is not JSON. */
  readonly answer: string;
  /** The media type when `answer` is ''. */
  readonly media?: string;
}

/** The path of the WebSocket that carries frames of the binary protocol. */
export const WEBSOCKET_PATH = '/v1/ws';

/** From this level on, every member of a shard takes sequences over HTTP. */
export const FEATURE_LEVEL_HTTP_SEQUENCES = 12;

export const HttpHeader = {
  Key: 'idempotency-key',
  Secret: 'holdfast-session-secret',
  Deadline: 'holdfast-deadline-ms',
  Cluster: 'holdfast-cluster',
  Trace: 'traceparent',
  /** In the answer that opens or renews a session, if its acquires can have sequences. */
  Sequences: 'holdfast-sequences',
} as const;

const PARAMETER_TYPES: Partial<Record<FieldRow['type'], ParameterType>> = {
  uint: 'count',
  bool: 'flag',
  id: 'id',
  names: 'names',
};

export function optionalParameter(name: string, type: ParameterType, meaning: string): Parameter {
  return { name, type, isNeeded: false, meaning };
}

const SESSION_ID = optionalParameter(
  'session_id',
  'id',
  'the session; send its secret in Holdfast-Session-Secret',
);
const REQUEST_ID = optionalParameter('request_id', 'text', 'an alternative to Idempotency-Key');

const PATH_PARAMETERS = new Map<string, string>();

/** The name of the parameter in the path of a route; '' for none. */
export function pathParameter(path: string): string {
  let name = PATH_PARAMETERS.get(path);
  if (name === undefined) {
    name = /\{(\w+)\}/.exec(path)?.[1] ?? '';
    PATH_PARAMETERS.set(path, name);
  }
  return name;
}

export function parameterOf(field: FieldRow): Parameter {
  const { name, json, isNeeded, words } = field;
  const type = words === null ? (PARAMETER_TYPES[field.type] ?? 'text') : 'text';
  // The meaning of such a field has a number before each word.
  const meaning = words === null ? field.meaning : field.meaning.replace(/\d+ (\w+)/g, '"$1"');
  return { name: json ?? name, type, isNeeded, meaning, field };
}

function sessionPlace(command: CommandRow, takesSession: boolean): Route['session'] {
  const secret = command.fields.find(({ name }) => name === 'secret');
  if (secret !== undefined) return secret.json === null ? 'path' : 'none';
  if (command.session === 'needed') return 'path';
  return takesSession ? 'optional' : 'none';
}

/** The parameters for the fields that HTTP offers and that are not in `path`. */
export function parametersOf({ fields }: CommandRow, path: string): Parameter[] {
  return fields
    .filter(({ json }) => json !== null && json !== pathParameter(path))
    .map(parameterOf);
}

/** A route that runs `command`. `own` are its parameters, apart from request id and session. */
export function commandRoute(
  command: CommandRow,
  binding: HttpBinding,
  own: readonly Parameter[] = parametersOf(command, binding.path),
): Route {
  const isNamed = command.request !== 'optional';
  const takesSession = isNamed && command.session === 'optional';
  const parameters = [
    ...own,
    ...(takesSession ? [SESSION_ID] : []),
    ...(isNamed ? [REQUEST_ID] : []),
  ];
  return {
    ...binding,
    id: command.name.replaceAll('_', '-'),
    kind: command.needsLeader ? 'leader' : 'read',
    meaning: command.meaning,
    verb: command.verb,
    command,
    carriesSecret: command.fields.some(({ name }) => name === 'secret'),
    isNamed,
    session: sessionPlace(command, takesSession),
    query: binding.method === 'POST' ? [] : parameters,
    body: binding.method === 'POST' ? parameters : [],
  };
}

/** The member in which a flat response echoes the path parameter; '' for none. */
export function echoedBy({ echoesPath, command }: Route): string {
  return echoesPath ? pathParameter(command?.http?.path ?? '') : '';
}

/** True when the reply to a retry can be the stored result of the first attempt. */
export function mayBeReplay({ isLogged, isRepeatable }: CommandRow): boolean {
  return isLogged && !isRepeatable;
}
