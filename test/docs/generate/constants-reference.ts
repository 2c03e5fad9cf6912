/** Renders the reference of settings, limits, and the numbers used on the wire and on disk. */
import { readFileSync } from 'node:fs';
import ts from 'typescript';
import { OPERATION_VERSION } from '../../../src/core/locks/command.js';
import { EntryKind, MessageKind } from '../../../src/core/raft/message.js';
import { LeaseEnd } from '../../../src/schema/events.js';
import { faultField } from '../../../src/schema/faults.js';
import { Mode } from '../../../src/schema/primitives.js';
import {
  defaultSettings,
  SETTING_RANGES,
  type SettingName,
  SettingNumber,
} from '../../../src/schema/settings.js';
import { BACKUP_FORMAT } from '../../../src/storage/backup/backup-record.js';
import { RECORD_HEADER_BYTES } from '../../../src/storage/log/record.js';
import { DISK_ID_BYTES } from '../../../src/storage/log/state-record.js';
import { SECTOR_BYTES } from '../../../src/storage/tail/frames.js';
import { FRAME_VERSION } from '../../../src/wire/client/frame.js';
import { BOOTSTRAP_FORMAT } from '../../../src/wire/disk/bootstrap-record.js';
import {
  ENTRY_FORMAT,
  ENTRY_FORMAT_JUMP,
  ENTRY_FORMAT_TIMED,
  ENTRY_HEADER_BYTES,
  OPERATION_PREFIX_BYTES,
} from '../../../src/wire/disk/entry.js';
import {
  PEER_HEADER_BYTES,
  PEER_VERSION,
  PeerKind,
  PeerVerdict,
} from '../../../src/wire/peer/messages.js';
import { filesBelow, projectFile } from '../../repo/paths.js';
import { table } from './markdown-table.js';

type Numbers = Readonly<Record<string, number>>;

/** Each enumeration by its heading. The key of the inner object is its name in the source. */
const ENUMERATIONS: Readonly<Record<string, Readonly<Record<string, Numbers>>>> = {
  Modes: { Mode },
  'Lease ends': { LeaseEnd },
  'Entry kinds': { EntryKind },
  'Raft messages': { MessageKind },
  'Peer frames': { PeerKind },
  'Handshake results': { PeerVerdict },
};

const FORMATS: Numbers = {
  FRAME_VERSION,
  OPERATION_VERSION,
  PEER_VERSION,
  PEER_HEADER_BYTES,
  ENTRY_FORMAT,
  ENTRY_FORMAT_TIMED,
  ENTRY_FORMAT_JUMP,
  ENTRY_HEADER_BYTES,
  OPERATION_PREFIX_BYTES,
  BOOTSTRAP_FORMAT,
  RECORD_HEADER_BYTES,
  SECTOR_BYTES,
  BACKUP_FORMAT,
  DISK_ID_BYTES,
};

/** Faults are small consecutive numbers, and an unused one has the empty name. */
const FAULTS_MAX = 256;

const SOURCES = filesBelow('src')
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, text: readFileSync(projectFile(file), 'utf8') }));

/** The exports of the shared limits.ts, and then those of each part's own. */
const LIMITS = new Map<string, Readonly<Record<string, unknown>>>([['src/limits.ts', {}]]);
for (const { file } of SOURCES) {
  if (!/^src\/(\w+\/)?limits\.ts$/.test(file)) continue;
  LIMITS.set(file, await import(`../../../${file.replace(/ts$/, 'js')}`));
}

function sourceOf(name: string): ts.SourceFile {
  const declaration = new RegExp(`^export const ${name}\\b`, 'm');
  const found = SOURCES.find(({ text }) => declaration.test(text));
  if (found === undefined) throw new Error(`no file of src exports the constant ${name}`);
  return ts.createSourceFile(found.file, found.text, ts.ScriptTarget.Latest, true);
}

/** The doc comment of a declaration on one line, or '' if it has none. */
function commentOf(node: ts.Node): string {
  const text = ts.getTextOfJSDocComment(ts.getJSDocCommentsAndTags(node).at(-1)?.comment);
  return (text ?? '').replace(/\s+/g, ' ');
}

function declarations(source: ts.SourceFile): ts.VariableDeclaration[] {
  return source.statements
    .filter(ts.isVariableStatement)
    .flatMap((statement) => [...statement.declarationList.declarations]);
}

/** The doc comments of the members of an exported object literal. */
function memberComments(name: string): Map<string, string> {
  const comments = new Map<string, string>();
  const visit = (node: ts.Node): void => {
    if (ts.isPropertyAssignment(node)) comments.set(node.name.getText(), commentOf(node));
    else node.forEachChild(visit);
  };
  declarations(sourceOf(name))
    .find((declaration) => declaration.name.getText() === name)
    ?.forEachChild(visit);
  return comments;
}

function count(value: number): string {
  return value.toLocaleString('en-US');
}

function enumerationTable(name: string, numbers: Numbers): string {
  const comments = memberComments(name);
  const rows = Object.entries(numbers)
    .sort((left, right) => left[1] - right[1])
    .map(([member, number]) => [String(number), member, comments.get(member) ?? '']);
  const columns = rows.some((row) => row[2] !== '') ? 3 : 2;
  return table(
    ['number', 'name', 'meaning'].slice(0, columns),
    rows.map((row) => row.slice(0, columns)),
  );
}

function settingsTable(): string {
  const defaults = defaultSettings();
  const rows = (Object.keys(SettingNumber) as SettingName[]).map((name) => {
    const { least, greatest } = SETTING_RANGES[name];
    const values = [defaults[name], least, greatest].map(count);
    return [String(SettingNumber[name]), `\`${name}\``, ...values];
  });
  return table(['number', 'name', 'default', 'minimum', 'maximum'], rows);
}

/** A limit without a comment shares the row, and so the comment, of the limit before it. */
function limitsTable(file: string, values: Readonly<Record<string, unknown>>): string {
  const text = readFileSync(projectFile(file), 'utf8');
  const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true);
  const rows: { limits: string[]; comment: string }[] = [];
  for (const declaration of declarations(source)) {
    const name = declaration.name.getText();
    const value = values[name];
    if (typeof value !== 'number') continue;
    const comment = commentOf(declaration);
    if (comment !== '' || rows.length === 0) rows.push({ limits: [], comment });
    rows.at(-1)?.limits.push(`\`${name}\` = ${count(value)}`);
  }
  return table(
    ['limit', 'meaning'],
    rows.map((row) => [row.limits.join('<br>'), row.comment]),
  );
}

export function constantsPage(): string[] {
  const fields = new Set(Array.from({ length: FAULTS_MAX }, (_, fault) => faultField(fault)));
  fields.delete('');
  const formats = Object.entries(FORMATS).map(([name, value]) => {
    return [`\`${name}\``, String(value), `\`${sourceOf(name).fileName}\``];
  });
  return [
    '# Settings, limits and constants',
    '## Settings',
    'Settings are replicated. Set them at bootstrap with `--setting NAME=VALUE`, or later with ' +
      '`holdfast settings set`. [Semantics](semantics.md) describes their effects. Three more ' +
      'can be set only later: [`tls`](../operations/security.md), ' +
      '[`encryption`](../operations/security.md#turn-encryption-on) and ' +
      '[`sessionResultsMax`](../operations/quotas.md#without-quotas).',
    settingsTable(),
    '## Limits',
    'Limits are fixed in each version. Those of the protocol come first, then those of each part.',
    ...[...LIMITS].flatMap(([file, values]) => [`### \`${file}\``, limitsTable(file, values)]),
    '## Numbers on the wire and on disk',
    'These never change. See also [Commands](commands.md), [Events](rows.md#event-types) ' +
      'and [Errors](errors.md).',
    ...Object.entries(ENUMERATIONS).flatMap(([heading, named]) => [
      `### ${heading}`,
      ...Object.entries(named).map(([name, numbers]) => enumerationTable(name, numbers)),
    ]),
    '### Fields that an error can name',
    [...fields].map((field) => `\`${field}\``).join(' '),
    '### Formats',
    table(['constant', 'value', 'layout in'], formats),
  ];
}
