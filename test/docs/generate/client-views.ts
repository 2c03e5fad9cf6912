/**
 * Writes the client's public types of the rows. They are ordinary interfaces with comments, because
 * an editor would show a computed type as its formula.
 */
import { EVENT_TYPES } from '../../../src/schema/events.js';
import { MODE_NAMES } from '../../../src/schema/primitives.js';
import type { Property, Row, ValueType } from '../../../src/schema/rows/define.js';
import { AUDIT_ROW, EVENT_ROW } from '../../../src/schema/rows/event-rows.js';
import { CALLER, INVENTORY_ROWS } from '../../../src/schema/rows/inventory-rows.js';
import { EVENT_OPTIONS, OPTIONS } from '../../../src/schema/rows/lease-options.js';
import {
  HOLDER_ROW,
  LOCK_SUMMARY,
  RULE_ROW,
  WAITER_ROW,
} from '../../../src/schema/rows/lock-rows.js';
import { SPAN_ROW } from '../../../src/schema/rows/span-rows.js';

export const VIEWS_FILE = 'src/client/row-views.ts';

const { sessions, waits, connections, watches } = INVENTORY_ROWS;
const VIEWS: Record<string, readonly [row: Row, comment: string, parent?: string]> = {
  TermsView: [OPTIONS, 'The options of a lease or wait. Each is absent where it does not apply.'],
  EventTermsView: [EVENT_OPTIONS, 'The options of an event’s lease or wait.', 'TermsView'],
  HolderView: [HOLDER_ROW, 'A holder of a lock.', 'TermsView'],
  WaiterView: [WAITER_ROW, 'A queued acquire.', 'TermsView'],
  LockSummary: [LOCK_SUMMARY, 'One lock. Compare its times only with its `clusterTimeMs`.'],
  DisabledView: [RULE_ROW, 'The rule that disables a lock.'],
  LockEvent: [EVENT_ROW, 'One committed event.', 'EventTermsView'],
  AuditEvent: [AUDIT_ROW, 'One committed event, with what caused it.', 'LockEvent'],
  HistorySpan: [SPAN_ROW, 'One hold, wait or delay of one lock.', 'TermsView'],
  ListedSession: [sessions, 'A live session.'],
  ListedWait: [waits, 'A queued acquire. A set is listed once for each name.', 'WaiterView'],
  ListedCaller: [CALLER, 'The client at the other end of a connection.'],
  ListedConnection: [connections, 'A connection of one node.', 'ListedCaller'],
  ListedWatch: [watches, 'A watch at one node.', 'ListedCaller'],
};

/** The client adds `shard` to these. The views that extend one of them inherit it. */
const OF_A_SHARD = ['LockSummary', 'LockEvent', 'ListedSession', 'ListedWait', 'HistorySpan'];
const SHARD_FIELD =
  '  /** With shards: the one whose times, revisions and numbers of principals these are. */\n' +
  '  readonly shard?: string;';

/** Released types that are wider or narrower than what the schema would give. */
const RELEASED: Record<string, string> = {
  'LockSummary.fencing': 'string',
  'LockSummary.yieldRequested': 'true',
  'DisabledView.actor': 'string',
  'DisabledView.reason': 'string',
};

const BY_TYPE: Partial<Record<ValueType, string>> = {
  uint: 'number',
  time: 'number',
  bool: 'boolean',
  bytes: 'Uint8Array',
  map: 'Readonly<Record<string, string | number>>',
};
const UNITS: Partial<Record<ValueType, string>> = {
  time: ' Cluster time, ms.',
  id: ' 32 hexadecimal digits.',
};

function union(words: readonly string[]): string {
  return words.map((word) => `'${word}'`).join(' | ');
}

function comment(text: string, indent = ''): string {
  const line = `${indent}/** ${text} */`;
  if (line.length <= 100) return line;
  const lines = text.match(/\S.{0,94}(?= |$)/g) ?? [];
  return ['/**', ...lines.map((each) => ` * ${each}`), ' */']
    .map((each) => indent + each)
    .join('\n');
}

function typeOf({ name, type, words, of }: Property): string {
  if (name === 'type') return 'EventType';
  if (words !== null) return words === MODE_NAMES ? 'LockMode' : union(words);
  const nested = Object.keys(VIEWS).find((view) => VIEWS[view]![0] === of);
  return type === 'rows' ? `readonly ${nested}[]` : (nested ?? BY_TYPE[type] ?? 'string');
}

function declaration(owner: string, property: Property): string {
  const { view, type, meaning, sent, isSparse, isNullable } = property;
  const isOptional = sent === 'entry' && isSparse;
  const derived = `${typeOf(property)}${isNullable && !isOptional ? ' | null' : ''}`;
  const sentence = `${meaning[0]!.toUpperCase()}${meaning.slice(1)}.${UNITS[type] ?? ''}`;
  const typed = `${view}${isOptional ? '?' : ''}: ${RELEASED[`${owner}.${view}`] ?? derived}`;
  return `${comment(sentence, '  ')}\n  readonly ${typed};`;
}

function eventTypes(): string {
  const types = EVENT_TYPES.map(({ name, meaning, place, cause }) => {
    const notes = [place && `place: ${place.replace(/ \(.*/, '')}.`, cause && `cause: ${cause}.`];
    return `${comment([meaning, ...notes].filter(Boolean).join(' '), '  ')}\n  | '${name}'`;
  });
  return `${comment('The type of an event.')}\nexport type EventType =\n${types.join('\n')};`;
}

export function viewsSource(): string {
  const interfaces = Object.entries(VIEWS).map(([name, [row, text, parent]]) => {
    const inherited = parent === undefined ? [] : VIEWS[parent]![0].properties;
    const own = row.properties.filter((each) => each.view !== null && !inherited.includes(each));
    const head = `export interface ${name}${parent === undefined ? '' : ` extends ${parent}`} {`;
    const fields = own.map((each) => declaration(name, each));
    if (OF_A_SHARD.includes(name)) fields.push(SHARD_FIELD);
    return [comment(text), head, ...fields, '}'].join('\n');
  });
  const modes =
    '`exclusive`: one holder. `shared`: any number of readers. `semaphore`: permits of a capacity.';
  const parts = [
    comment(
      'The types of what reads return. `npm run docs` generates this file from src/schema/rows.',
    ),
    `${comment(modes)}\nexport type LockMode = ${union(MODE_NAMES)};`,
    eventTypes(),
    ...interfaces,
  ];
  return `${parts.join('\n\n')}\n`;
}
