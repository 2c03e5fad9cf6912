import { readFileSync } from 'node:fs';
import t from 'tap';
import { Command } from '../../src/core/locks/command.js';
import { CommandKind } from '../../src/schema/commands.js';
import { isLoggedCommand } from '../../src/schema/define.js';
import { ERROR_ROWS, ErrorCode } from '../../src/schema/errors.js';
import { Fault, faultOf } from '../../src/schema/faults.js';
import { FrameReader, frameBytesAt } from '../../src/wire/client/frame.js';
import { decodeOperation } from '../../src/wire/client/operation.js';
import { decodeQuery, Query } from '../../src/wire/client/query.js';
import { decodeReplies } from '../../src/wire/client/reply-decoder.js';
import { filesBelow, projectFile } from '../repo/paths.js';
import { withBlock } from './generate/marks.js';
import { generatedPages } from './generate/pages.js';
import { EXAMPLES } from './generate/protocol-examples.js';
import { dumpOf } from './generate/protocol-reference.js';
import { readPage } from './markdown.js';

const ALL = EXAMPLES.flatMap(({ examples }) => examples);

t.test('the generated pages are current', async (t) => {
  for (const [name, text] of await generatedPages()) {
    t.equal(readPage(name), text, `${name}: npm run docs writes it`);
  }
});

t.test('a marked block is replaced, and a missing one is an error', async (t) => {
  const page = (text: string): string => `a\n<!-- generated: x -->\n${text}\n<!-- end -->\nb`;
  t.equal(withBlock(page('old'), 'x', '$& new'), page('$& new'));
  t.throws(() => withBlock(page('old'), 'y', ''), /no block 'y'/);
});

t.test('every error code is in use', async (t) => {
  const tables = ['src/schema/errors.ts', 'src/core/locks/outcome.ts'];
  const files = filesBelow('src').filter((name) => name.endsWith('.ts') && !tables.includes(name));
  const text = files.map((name) => readFileSync(projectFile(name), 'utf8')).join('\n');
  const names = new Map(Object.entries(ErrorCode).map(([name, number]) => [number, name]));
  for (const { number, code } of ERROR_ROWS) {
    const isGiven = new RegExp(`(Outcome|Error)Code\\.${names.get(number)}\\b`).test(text);
    t.ok(isGiven, code);
  }
});

t.test('a node decodes every example request, and rejects only the invalid one', async (t) => {
  const reader = new FrameReader();
  for (const { title, frame } of ALL.filter((example) => example.from === 'client')) {
    t.equal(frameBytesAt(frame, 0, frame.length), frame.length, title);
    t.equal(reader.open(frame, 4, frame.length), 0, title);
    while (reader.next()) {
      const { operationStart, operationEnd, command } = reader;
      const fault = isLoggedCommand(command)
        ? decodeOperation(frame, operationStart, operationEnd, new Command())
        : decodeQuery(frame, operationStart, operationEnd, new Query());
      t.equal(fault, /control character/.test(title) ? faultOf('name') : Fault.None, title);
    }
    t.equal(reader.fault, 0, title);
  }
});

t.test('a client decodes every example reply', async (t) => {
  for (const { title, frame } of ALL.filter((example) => example.from === 'node')) {
    t.equal(frameBytesAt(frame, 0, frame.length), frame.length, title);
    t.ok((decodeReplies(frame, 4, frame.length) ?? []).length > 0, title);
  }
});

t.test('the examples show every command that a client is meant to use', async (t) => {
  const reader = new FrameReader();
  const shown = new Set<number>();
  for (const { frame } of ALL.filter((example) => example.from === 'client')) {
    reader.open(frame, 4, frame.length);
    while (reader.next()) shown.add(reader.command);
  }
  const { Acquire, Cancel, Check, Get, Hello, List, Lookup, Ping } = CommandKind;
  const { Release, Renew, SessionAttach, SessionOpen, SessionRenew } = CommandKind;
  const wanted: number[] = [Acquire, Cancel, Check, Get, Hello, List, Lookup, Ping, Release, Renew];
  const { Watch, Unwatch, Abandon, Audit, Explain } = CommandKind;
  wanted.push(SessionAttach, SessionOpen, SessionRenew, Watch, Unwatch, Abandon, Audit);
  const { ForceRelease, Disable, Enable, ExpireSession, ReportRefusal } = CommandKind;
  wanted.push(Explain, ForceRelease, Disable, Enable, ExpireSession, ReportRefusal);
  for (const command of wanted) t.ok(shown.has(command), `command ${command}`);
});

t.test('an example is printed as hexadecimal bytes', async (t) => {
  t.match(dumpOf(ALL[0]!.frame), /^00 00 00 /);
});
