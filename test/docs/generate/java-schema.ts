/** Writes the numbers and positions of the protocol that the Java client uses, as one class. */
import { WAIT_UNLIMITED_MS } from '../../../src/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { type CommandRow, needed, optional } from '../../../src/schema/define.js';
import { ERROR_ROWS, ErrorCode, errorRow } from '../../../src/schema/errors.js';
import { EVENT_TYPES, LeaseEnd, leaseEndName } from '../../../src/schema/events.js';
import { HEAD_ROWS, QUEUED_FIELDS } from '../../../src/schema/fields.js';
import { MODE_NAMES } from '../../../src/schema/primitives.js';
import type { Row } from '../../../src/schema/rows/define.js';
import { EVENT_ROW } from '../../../src/schema/rows/event-rows.js';
import { HOLDER_ROW, LOCK_SUMMARY } from '../../../src/schema/rows/lock-rows.js';

export const JAVA_SCHEMA_FILE = 'src/clients/java/src/main/java/holdfast/Schema.java';

interface Element {
  readonly name: string;
  readonly type: string;
  readonly isNeeded: boolean;
}

/** The schema declares neither the heads of replies nor these two rows. protocol.md has them. */
const HEAD = [needed('correlation', 'uint', ''), needed('code', 'uint', '')];
const REPLAY = optional('replay', 'bool', '');
const REPLY_HEAD = [...HEAD, optional('cluster_time', 'uint', ''), REPLAY];
const RESULT_HEAD = [...HEAD, needed('cluster_time', 'uint', ''), REPLAY];
const ERROR_HEAD = [
  ...REPLY_HEAD,
  optional('message', 'text', ''),
  optional('retry_after_ms', 'uint', ''),
];
const MEMBER = [needed('node_id', 'uint', ''), needed('address', 'text', '')];
const SESSION_LEASE = [
  needed('lease', 'id', ''),
  needed('names', 'array', ''),
  needed('ttl_ms', 'uint', ''),
  needed('holder', 'array', ''),
];

/** The fields that the client sends, and those that it reads. `a:B` is a row, and `a:B*` a list. */
const COMMANDS: Partial<Record<keyof typeof Commands, readonly [sent: string, read?: string]>> = {
  Hello: [
    'version_max client_name credential renews replaces',
    'node_id leader_id cluster_id members:MemberRow* expires_in_ms shard term connection_key',
  ],
  Ping: [''],
  Members: ['', 'leader_id members:MemberRow* term'],
  Relay: [''],
  SessionAttach: ['session secret', 'ended'],
  Get: ['name', 'cluster_time lock:LockRow revision'],
  Watch: ['name revision', 'events:EventRow* revision'],
  Unwatch: ['correlation'],
  SessionLeases: ['session secret after_token', 'leases:LeaseRow* next_token'],
  ShardMap: ['', 'answer'],
  SessionOpen: ['request ttl_ms metadata', 'session secret ttl_ms'],
  SessionRenew: ['session ttl_ms', 'cluster_time deadline ttl_ms'],
  SessionClose: ['session unfinished'],
  Acknowledge: ['session acknowledged'],
  Acquire: [
    `request session acknowledged name ttl_ms wait_ms mode permits capacity owner metadata
     lock_delay_ms hold_ms_max accepts_hold_max hold_ms_min more_names checked_epoch within`,
    'cluster_time lease token deadline ttl_ms hold_ms_max best_effort',
  ],
  Renew: ['lease ttl_ms metadata metadata_order', 'cluster_time deadline ttl_ms'],
  Release: ['lease unfinished unused'],
  Downgrade: ['request lease token'],
  Cancel: ['session target lock_name checked_epoch', 'lease'],
};

function elementsOf({ elements }: Row): Element[] {
  return elements.map((each) => ({ ...each, isNeeded: !each.isNullable && !each.isTrailing }));
}

function errorOf(code: number): Element[] {
  return [...ERROR_HEAD, ...errorRow(code).detail];
}

const ROWS: Record<string, readonly [readonly Element[], read: string]> = {
  Reply: [REPLY_HEAD, 'correlation code cluster_time replay'],
  ErrorReply: [
    [...ERROR_HEAD, optional('field', 'text', ''), optional('reason', 'text', '')],
    'message retry_after_ms field reason',
  ],
  QueuedReply: [[...REPLY_HEAD, ...QUEUED_FIELDS], 'ahead'],
  ModeMismatchReply: [errorOf(ErrorCode.ModeMismatch), 'capacity'],
  NotLeaderReply: [errorOf(ErrorCode.NotLeader), 'address'],
  StaleLeaseReply: [errorOf(ErrorCode.StaleLease), 'cause'],
  WrongShardReply: [errorOf(ErrorCode.WrongShard), 'shard owner_shard checked_epoch'],
  MemberRow: [MEMBER, 'node_id address'],
  HolderRow: [elementsOf(HOLDER_ROW), 'fencing_token expires_at metadata'],
  LockRow: [elementsOf(LOCK_SUMMARY), 'holder:HolderRow waiters'],
  LeaseRow: [SESSION_LEASE, 'holder:HolderRow'],
  EventRow: [elementsOf(EVENT_ROW), 'revision kind fencing_token cause_number'],
};

const JAVA_TYPES: Readonly<Record<string, string>> = {
  uint: 'NUMBER',
  time: 'NUMBER',
  bool: 'FLAG',
  id: 'ID',
  text: 'TEXT',
  bytes: 'TEXT',
  map: 'MAP',
};

function positionOf(elements: readonly Element[], name: string): number {
  const position = elements.findIndex((each) => each.name === name);
  if (position < 0) throw new Error(`the schema has no field ${name} for the Java client`);
  return position;
}

function block(head: string, lines: readonly string[], end = '}'): string[] {
  return [`${head} {`, ...lines.map((line) => line && `  ${line}`), end];
}

function readClass(name: string, elements: readonly Element[], read: string): string[] {
  const fields = read.split(' ').map((word) => {
    const [field = '', nested] = word.replace('*', '').split(':');
    const at = positionOf(elements, field);
    const { type, isNeeded } = elements[at]!;
    const rows = `${word.endsWith('*') ? 'ROWS' : 'ROW'}, ${nested}.ALL`;
    const rest = `${at}, "${field}", ValueType.${nested === undefined ? JAVA_TYPES[type] : rows}`;
    return [field.toUpperCase(), `Field.${isNeeded ? 'required' : 'optional'}(${rest})`];
  });
  return block(`static final class ${name}`, [
    ...fields.flatMap(([constant, value]) => [`static final Field ${constant} =`, `    ${value};`]),
    'static final List<Field> ALL =',
    `    List.of(${fields.map(([constant]) => constant).join(', ')});`,
  ]);
}

function requestClass(name: string, command: CommandRow, sent: string): string[] {
  const elements = [...(command.isLogged ? HEAD_ROWS : HEAD_ROWS.slice(0, 1)), ...command.fields];
  const fields = (sent.match(/\w+/g) ?? []).map((each) => ({
    each,
    at: positionOf(elements, each),
  }));
  return block(`static final class ${name}Request`, [
    `static final int COMMAND = ${command.number};`,
    `static final int LENGTH = ${Math.max(0, ...fields.map(({ at }) => at)) + 1};`,
    ...fields.map(({ each, at }) => `static final int ${each.toUpperCase()} = ${at};`),
  ]);
}

function lookup(head: string, cases: readonly (readonly unknown[])[], otherwise: string): string[] {
  const lines = cases.map(([key, value]) => `case ${key} -> ${value};`);
  const body = block('return switch (number)', [...lines, `default -> ${otherwise};`], '};');
  return block(`static ${head}(int number)`, body);
}

export function javaSchemaSource(): string {
  const commands = Object.entries(COMMANDS).map(([name, [sent, read]]) => {
    return { name, sent, read, row: Commands[name as keyof typeof Commands] as CommandRow };
  });
  const replies = commands.filter(({ read }) => read !== undefined);
  const results = replies.map(({ name }) => [`${name}Request.COMMAND`, `${name}Reply.ALL`]);
  const ofNodes = ERROR_ROWS.filter(({ number }) => number < ErrorCode.LeaseExpired);
  const errors = ofNodes.map(({ number, code }) => [number, `"${code}"`]);
  const ends = Object.values(LeaseEnd).map((number) => [number, `"${leaseEndName(number)}"`]);
  const events = EVENT_TYPES.map(({ number, name }) => [number, `"${name}"`]);
  const members = [
    [
      `static final int OK = ${ErrorCode.Ok};`,
      `static final int QUEUED = ${ErrorCode.Queued};`,
      `static final int WATCHING = ${ErrorCode.Watching};`,
      `static final int WRONG_SHARD = ${ErrorCode.WrongShard};`,
      `static final long WAIT_UNLIMITED_MS = ${WAIT_UNLIMITED_MS}L;`,
      ...MODE_NAMES.map((name, at) => `static final int MODE_${name.toUpperCase()} = ${at};`),
    ],
    ['private Schema() {}'],
    ...commands.map(({ name, row, sent }) => requestClass(name, row, sent)),
    ...replies.map(({ name, row, read }) =>
      readClass(`${name}Reply`, [...RESULT_HEAD, ...row.replyFields], read!),
    ),
    ...Object.entries(ROWS).map(([name, [elements, read]]) => readClass(name, elements, read)),
    lookup('List<Field> resultOfCommand', results, 'List.of()'),
    lookup('String errorName', errors, '""'),
    lookup('String leaseEnd', ends, '"unknown"'),
    lookup('String eventType', events, '"unknown"'),
  ];
  return [
    'package holdfast;\n',
    'import holdfast.Field.ValueType;',
    'import java.util.List;\n',
    '/** What this client uses of the protocol. Generated by npm run docs. Do not edit. */',
    ...block('final class Schema', members.flatMap((lines) => ['', ...lines]).slice(1)),
    '',
  ].join('\n');
}
