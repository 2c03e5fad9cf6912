/** Generates docs/reference/rows.md from the rows and events of the schema. */
import { EVENT_TYPES } from '../../../src/schema/events.js';
import type { Property, Row } from '../../../src/schema/rows/define.js';
import { AUDIT_ROW, EVENT_ROW } from '../../../src/schema/rows/event-rows.js';
import { INVENTORY_ROWS } from '../../../src/schema/rows/inventory-rows.js';
import { OPTIONS } from '../../../src/schema/rows/lease-options.js';
import { HOLDER_ROW, LOCK_ROW, RULE_ROW, WAITER_ROW } from '../../../src/schema/rows/lock-rows.js';
import { SPAN_ROW } from '../../../src/schema/rows/span-rows.js';
import { INVENTORY_KINDS, type InventoryKind } from '../../../src/wire/client/inventory.js';
import { table } from './markdown-table.js';

const INTRODUCTION = `A row is what a node shows of a lock, a holder, a waiter, an event or an
item of the inventory.
Each table gives a property's name in JSON, its name in the TypeScript client, and its place in
the [binary protocol](protocol.md).
For example, a holder's expiry is \`expires_at\` over HTTP, \`deadlineMs\` in the client, and
element 2 on the wire.

- A \`time\` is cluster time in ms. Compare it only with the cluster time of the same reply.
- An \`id\` is 16 bytes on the wire, and 32 hexadecimal digits elsewhere.
- JSON shows \`bytes\` as text. If they are not UTF-8, the property is null and \`NAME_base64\`
  has them.
- JSON leaves out an *optional* property where it does not apply. So does the client, except that
  those of an audit event are null.
- JSON means the HTTP API. The CLI's \`get\`, \`ls\` and \`watch\` have \`revision\` for
  \`last_revision\`. They omit \`fencing\` and the event properties that repeat \`place\`, and a
  snapshot shows only the token of a holder.
- On the wire, a row is an array of the numbered elements. A map may follow them, whose keys are
  the JSON names.
  It leaves out what is 0, false or empty. Ignore keys that you do not know.
- A row without a map may end before a *trailing* element. Readers compute the properties that are
  not on the wire.`;

function typeText({ name, type, words, of, isNullable, isSparse }: Property): string {
  let text: string = type === 'string' ? 'text' : type;
  if (words !== null) text = words.map((word) => `"${word}"`).join(', ');
  if (name === 'type') text = '[event type](#event-types)';
  if (of !== null) text = of === HOLDER_ROW ? '[holder](#holder)' : '[waiter](#waiter)';
  if (type === 'rows') text = `list of ${text}`;
  return isSparse ? `${text}; optional` : `${text}${isNullable ? ' or null' : ''}`;
}

function wireText(row: Row, property: Property): string {
  if (property.sent !== 'element') return property.sent === 'entry' ? 'map' : '';
  return `${row.elements.indexOf(property)}${property.isTrailing ? ', trailing' : ''}`;
}

/** The properties of `row`, except those that it shares with `shared`. */
function rowTable(row: Row, shared: Row | null = OPTIONS): string {
  const own = row.properties.filter((each) => !shared?.properties.includes(each));
  const lines = own.map((property) => {
    const { name, view, isInJson, meaning } = property;
    const names = [isInJson ? `\`${name}\`` : '', view === null ? '' : `\`${view}\``];
    return [...names, wireText(row, property), typeText(property), meaning];
  });
  const hasOptions = shared === OPTIONS && own.length < row.properties.length;
  const note = hasOptions ? '\n\nIt also has the [options](#options).' : '';
  return table(['JSON', 'client', 'wire', 'type', 'meaning'], lines) + note;
}

function eventsTable(): string {
  const lines = EVENT_TYPES.map(({ number, name, meaning, token = '', place = '', cause = '' }) => {
    return [String(number), `\`${name}\``, meaning, token, place, cause];
  });
  return table(['number', 'type', 'meaning', 'token', 'place', 'cause'], lines);
}

export function rowsPage(): string[] {
  return [
    '# Rows',
    INTRODUCTION,
    '## Lock',
    'An exclusive lock without options has no map. `holders` is sent only with a queue, and ' +
      'in the snapshot of one name.',
    rowTable(LOCK_ROW),
    'HTTP omits `holders` in a list. For a name of which the cluster has no record, it shows ' +
      '`last_revision` as null, and `fencing` as required under any policy.',
    '## Holder',
    rowTable(HOLDER_ROW),
    '## Waiter',
    rowTable(WAITER_ROW),
    '## Options',
    'A lease or wait shows the [options](semantics.md) of its acquire. An ordinary ' +
      'exclusive one has none.',
    rowTable(OPTIONS, null),
    '## Rule',
    'The oldest rule that disables a lock. `get` returns it as `disabled`.',
    rowTable(RULE_ROW),
    '## Event',
    rowTable(EVENT_ROW),
    '## Event types',
    'An empty cell means 0, or a null cause. Causes are [lease ' +
      'ends](constants.md#lease-ends) or [codes](errors.md).',
    eventsTable(),
    '## Audit event',
    'An [event](#event) with the operation that caused it. On the wire, the map follows ' +
      'these elements.',
    rowTable(AUDIT_ROW, EVENT_ROW),
    '## Span',
    'One hold, wait or delay in the [history](../guide/history.md) of a lock. Its metadata needs ' +
      'the verb `inventory`.',
    rowTable(SPAN_ROW, OPTIONS),
    ...Object.entries(INVENTORY_ROWS).flatMap(([kind, row]) => [
      `## Inventory: ${kind}`,
      `The inventory's kind ${INVENTORY_KINDS[kind as InventoryKind]}.`,
      rowTable(row),
    ]),
  ];
}
