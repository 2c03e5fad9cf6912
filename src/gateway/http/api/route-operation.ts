/** Converts the validated parameters of an HTTP request into a binary protocol operation. */
import { Commands } from '../../../schema/commands.js';
import type { CommandRow } from '../../../schema/define.js';
import { FEATURE_LEVEL_UNFINISHED, MODE_NAMES, Mode } from '../../../schema/primitives.js';
import type { Json } from '../../../views/event-json.js';
import { operationOf, putField } from '../../../wire/client/encode.js';
import { INVENTORY_KINDS, isInventoryKind } from '../../../wire/client/inventory.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import { indexParameters, type Values } from './requests.js';
import type { Route } from './route.js';

const UTF8 = new TextEncoder();

/** The inputs of an operation that are not in its body or query. */
export interface Names {
  /** The name of the path parameter, and its decoded value: bytes for an id. */
  readonly subjectName: string;
  readonly subject: PackValue;
  /** A free-form request id or a sequence; null for none. */
  readonly request: string | number | null;
  readonly acknowledged: PackValue;
  readonly session: Uint8Array | null;
  readonly trace: Uint8Array | null;
}

function putSubject(operation: PackValue[], command: CommandRow, names: Names): void {
  for (const { json, key } of command.fields) {
    if (json !== names.subjectName) continue;
    putField(operation, command, key, names.subject);
    return;
  }
}

/** The operation of a route that runs one command. `given` has fields that the gateway adds. */
export function routeOperation(
  route: Route,
  values: Values,
  names: Names,
  given: Readonly<Record<string, PackValue>>,
): PackValue[] {
  const { command, id } = route;
  if (command === undefined) throw new Error(`http: no operation for route ${id}`);
  const operation = operationOf(command, given, names);
  putSubject(operation, command, names);
  // Setting `hold_ms_max` implies `accepts_hold_max`, unless the request sets that to false.
  if (command === Commands.Acquire && values.has('hold_ms_max')) {
    putField(operation, command, 'acceptsHoldMax', true);
  }
  const { byName } = indexParameters(route.method === 'POST' ? route.body : route.query);
  for (const name of values.keys()) {
    const field = byName.get(name)?.field;
    if (field === undefined) continue;
    const value = values.get(name) as PackValue;
    // Omit a false flag, so that a retry which leaves it out encodes to the same operation.
    if (value === false && field.level >= FEATURE_LEVEL_UNFINISHED) continue;
    putField(
      operation,
      command,
      field.key,
      field.type === 'bytes' ? UTF8.encode(String(value)) : value,
    );
  }
  if (command === Commands.Inventory && isInventoryKind(id)) {
    putField(operation, command, 'kind', INVENTORY_KINDS[id]);
  }
  return operation;
}

/** What the answer about a lease repeats from the request, because the reply does not have it. */
export function askedOptions(
  { command }: Route,
  subject: string,
  values: Values,
): Json | undefined {
  if (command === Commands.Upgrade) return { mode: 'exclusive' };
  if (command === Commands.Downgrade) return { mode: 'shared' };
  if (command !== Commands.Acquire) return undefined;
  const mode = Number(values.get('mode') ?? Mode.Exclusive);
  const more = values.get('more_names') as string[] | undefined;
  const names = more === undefined ? [subject] : [subject, ...more];
  const options = { mode: MODE_NAMES[mode], names };
  if (mode !== Mode.Semaphore) return options;
  return { ...options, permits: values.get('permits') ?? 1, capacity: values.get('capacity') };
}
