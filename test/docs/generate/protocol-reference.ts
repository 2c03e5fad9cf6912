/** Renders the reference pages of commands, errors, protocol examples and HTTP routes. */

import { HTTP_SCHEMAS } from '../../../src/gateway/http/api/json-schemas.js';
import type { Parameter, Route } from '../../../src/gateway/http/api/route.js';
import { SCOPE_MEANINGS, scopeOf } from '../../../src/gateway/http/api/route-scopes.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { shardParametersOf } from '../../../src/gateway/http/api/shard-parameters.js';
import { COMMAND_ROWS } from '../../../src/schema/commands.js';
import { WORK_UNITS, workUnitsOf } from '../../../src/schema/costs.js';
import type { CommandRow, FieldRow } from '../../../src/schema/define.js';
import { codeName, ERROR_ROWS, type ErrorRow } from '../../../src/schema/errors.js';
import { HEAD_ROWS } from '../../../src/schema/fields.js';
import { RESERVED_COMMANDS } from '../../../src/schema/query-commands.js';
import { REASON_ROWS } from '../../../src/schema/reasons.js';
import { VERB_ROWS } from '../../../src/schema/verbs.js';
import { unpackOracle } from '../../unit/wire/oracle.js';
import { table } from './markdown-table.js';
import { EXAMPLES, type Example } from './protocol-examples.js';

function fieldTable(rows: readonly FieldRow[], first: number): string {
  return table(
    ['position', 'field', 'type', 'required', 'meaning'],
    rows.map((row, index) => [
      String(first + index),
      `\`${row.name}\``,
      row.type,
      yesNo(row.isNeeded),
      row.meaning,
    ]),
  );
}

function costOf({ number }: CommandRow): string {
  return (
    workUnitsOf(number)
      .map((unit) => `\`${unit}\``)
      .join(', ') || 'fixed'
  );
}

function costTable(): string {
  const rows = Object.entries(WORK_UNITS).map(([unit, { meaning, perCost }]) => {
    return [`\`${unit}\``, meaning, perCost.toLocaleString('en-US')];
  });
  return table(['unit', 'counts', 'for a cost of 1'], rows);
}

function commandSection(row: CommandRow): string {
  const first = row.isLogged ? HEAD_ROWS.length : 1;
  const parts = [`### ${row.number} ${row.name}`, row.meaning];
  parts.push(
    row.isInternal ? 'Only nodes write it.' : `Verb: \`${row.verb}\`. Cost: ${costOf(row)}.`,
  );
  if (row.isLogged) parts.push('Request: the head, then');
  if (row.fields.length > 0) parts.push(fieldTable(row.fields, first));
  else parts.push(row.isLogged ? 'nothing more.' : 'The request has no fields.');
  if (row.replyFields.length === 0) parts.push('The reply has no fields.');
  else parts.push('Reply:', fieldTable(row.replyFields, 4));
  return parts.join('\n\n');
}

function commandSections(isLogged: boolean): string {
  return COMMAND_ROWS.filter((row) => row.isLogged === isLogged)
    .map(commandSection)
    .join('\n\n');
}

function yesNo(value: boolean): string {
  return value ? 'yes' : 'no';
}

function errorTable(rows: readonly ErrorRow[]): string {
  return table(
    ['number', 'code', 'retry', 'outcome', 'HTTP', 'meaning'],
    rows.map((row) => [
      String(row.number),
      `\`${row.code}\``,
      yesNo(row.retryable),
      row.outcome,
      String(row.status),
      row.meaning,
    ]),
  );
}

/** Formats a value for reading: binaries as h'…', null as nil. */
export function notationOf(value: unknown): string {
  if (value === null) return 'nil';
  if (value instanceof Uint8Array) return `h'${Buffer.from(value).toString('hex')}'`;
  if (Array.isArray(value)) return `[${value.map(notationOf).join(', ')}]`;
  if (typeof value === 'object') {
    const entries = Object.entries(value as Record<string, unknown>);
    return `{${entries.map(([key, part]) => `${key}: ${notationOf(part)}`).join(', ')}}`;
  }
  return JSON.stringify(value);
}

const DUMP_BYTES_A_LINE = 24;

/** Hexadecimal digits, the length on a line of its own. */
export function dumpOf(frame: Uint8Array): string {
  const digits = Array.from(frame, (byte) => byte.toString(16).padStart(2, '0'));
  const lines = [digits.slice(0, 4).join(' ')];
  for (let at = 4; at < digits.length; at += DUMP_BYTES_A_LINE) {
    lines.push(digits.slice(at, at + DUMP_BYTES_A_LINE).join(' '));
  }
  return lines.join('\n');
}

function exampleSection(example: Example): string {
  const way = example.from === 'client' ? '→' : '←';
  const value = notationOf(unpackOracle(example.frame.subarray(4)));
  const body = `${way} ${value}\n`;
  return `${way} ${example.title}\n\n\`\`\`\n${body}\n${dumpOf(example.frame)}\n\`\`\``;
}

function exampleSections(): string {
  return EXAMPLES.map(({ heading, examples }) => {
    return `## ${heading}\n\n${examples.map(exampleSection).join('\n\n')}`;
  }).join('\n\n');
}

function parameterRows(location: string, rows: readonly Parameter[]): string[][] {
  return rows.map(({ name, type, isNeeded, meaning }) => {
    return [`\`${name}\``, location, type, isNeeded ? 'yes' : 'no', meaning];
  });
}

/** Names the media type or the JSON members of a route's response. */
function answerLine(route: Route): string {
  if (route.answer === '') return `Returns ${route.media ?? ''}.`;
  const schema = HTTP_SCHEMAS[route.answer] as { properties: object };
  const members = Object.keys(schema.properties).map((name) => `\`${name}\``);
  return `Returns ${members.join(', ')}.`;
}

const PARAMETER_HEADINGS = ['parameter', 'in', 'type', 'required', 'meaning'];
/** A row that at least this many routes have is printed once. */
const SHARED_BY_LEAST = 10;

function rowsOf({ query, body }: Route): string[][] {
  return [...parameterRows('query', query), ...parameterRows('body', body)];
}

const ALL_ROWS = ROUTES.flatMap(rowsOf);

function isShared(row: readonly string[]): boolean {
  return ALL_ROWS.filter((each) => `${each}` === `${row}`).length >= SHARED_BY_LEAST;
}

function routeSection(route: Route): string {
  const parts = [`## ${route.method} ${route.path}`, route.meaning];
  parts.push(route.verb === null ? 'Needs no credentials.' : `Verb: \`${route.verb}\`.`);
  const own = rowsOf(route).filter((row) => !isShared(row));
  if (own.length > 0) parts.push(table(PARAMETER_HEADINGS, own));
  const shared = rowsOf(route).flatMap((row) => (isShared(row) ? row.slice(0, 1) : []));
  if (route.isNamed) shared.push('`Idempotency-Key`');
  if (shared.length > 0) parts.push(`Takes the [shared](#shared-parameters) ${shared.join(', ')}.`);
  if (route.session === 'path') parts.push('Needs `Holdfast-Session-Secret`.');
  const names = shardParametersOf(route).map(({ name }) => `\`?${name}=\``);
  const takes = names.length > 0 ? ` It takes ${names.join(', ')}.` : '';
  parts.push(`With [shards](http.md#shards): ${SCOPE_MEANINGS[scopeOf(route)]}${takes}`);
  parts.push(answerLine(route));
  return parts.join('\n\n');
}

function routeSections(): string {
  return ROUTES.map(routeSection).join('\n\n');
}

const GRANTED_ON = { name: 'a prefix', cluster: 'the cluster', self: 'every principal has it' };

function verbTable(): string {
  const rows = Object.entries(VERB_ROWS).map(([verb, row]) => {
    const included = [row.includesRead && '`read`', row.includesStatus && '`status`'];
    return [`\`${verb}\``, GRANTED_ON[row.scope], row.meaning, included.filter(Boolean).join(', ')];
  });
  return table(['verb', 'granted on', 'allows', 'includes'], rows);
}

export function commandsPage(): string[] {
  return [
    '# Protocol commands',
    'Frames, types and rows are described in [the protocol](protocol.md), and effects in ' +
      '[Semantics](semantics.md). A field that is not required may be nil.',
    '## Verbs',
    'While [authentication](../operations/security.md) is on, each command needs its verb.',
    verbTable(),
    '## Costs',
    'Under a [`rate` quota](../operations/quotas.md#what-a-request-costs), a request costs the ' +
      'sum of the units that its command lists, and at least 1. A fixed cost is 1.',
    costTable(),
    '## Commands that any node answers',
    commandSections(false),
    '## Logged commands',
    'Only the leader accepts these. Each begins with the same elements, the **head**:',
    fieldTable(HEAD_ROWS, 0),
    commandSections(true),
    '## Reserved commands',
    `These numbers are reserved and rejected: ${RESERVED_COMMANDS.join(', ')}.`,
  ];
}

export function errorsPage(): string[] {
  const between = (from: number, to: number): string =>
    errorTable(ERROR_ROWS.filter(({ number }) => number >= from && number < to));
  return [
    '# Errors',
    'The binary protocol uses the number, the client and HTTP bodies the code. The CLI has ' +
      '[additional codes](cli.md#cli-error-codes).',
    '- **retry**: the same request, under the same id, may succeed later.\n' +
      '- **outcome**: *none* means that it had and will have no effect. After *unknown*, resend ' +
      'or look up the same request id.',
    '## Decided by the state machine',
    between(0, 40),
    '## Decided by the node',
    between(40, 60),
    '## Decided by the client',
    between(60, Number.POSITIVE_INFINITY),
    '## Reasons',
    'A message is for people, and its wording can change. Where a program must tell apart errors ' +
      'that share a code, the error has a `reason`: `details.reason` in the TypeScript client, ' +
      'and `error.reason` in HTTP. Treat an unknown reason like none.',
    table(
      ['reason', 'codes', 'meaning'],
      Object.entries(REASON_ROWS).map(([reason, { codes, meaning }]) => [
        `\`${reason}\``,
        codes.map(codeName).join(', '),
        meaning,
      ]),
    ),
    'A reason is not stored with a result. The node derives it again for a retry, which gets the ' +
      'same reason unless the record, policy or setting concerned has changed since. A lookup of ' +
      'a request id shows no reason.',
  ];
}

export function examplesPage(): string[] {
  return [
    '# Protocol examples',
    "Each block shows a body (`h'…'` is a bin), then its [frame](protocol.md#frames): the length " +
      'on the first line, the body below. `→` goes to the node and `←` comes from it. The ' +
      'cluster id begins with 10, the session id with 20, its secret with 30 and the ' +
      'lease id with 40.',
    exampleSections(),
  ];
}

export function httpPage(): string[] {
  return [
    '# HTTP API',
    'The [HTTP guide](../guide/http.md) has examples, and [HTTP rules](http.md) has the rules ' +
      'that all routes share. `/openapi.json` has the full schemas.',
    '## Shared parameters',
    table(PARAMETER_HEADINGS, [
      ...new Map(ALL_ROWS.filter(isShared).map((row) => [`${row}`, row])).values(),
      [
        '`Idempotency-Key`',
        'header',
        'text',
        'no',
        'without it or `request_id`, the node makes one',
      ],
    ]),
    routeSections(),
  ];
}
