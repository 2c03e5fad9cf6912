/**
 * Reads a YAML or JSON file into a tree of texts with line numbers. It knows no keys. Values stay
 * text, so that YAML's types cannot change a zone `01` or `no`.
 */

import { createReadStream } from 'node:fs';
import { createRequire } from 'node:module';
import type { Document, LineCounter } from 'yaml';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import { MIB } from '../../collections/units.js';

export interface ConfigEntry {
  readonly key: string;
  /** Counted from 1. */
  readonly line: number;
  readonly value: ConfigNode;
}

/** An empty value or null is the text ''. */
export type ConfigNode = { readonly line: number } & (
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'list'; readonly items: readonly ConfigNode[] }
  | { readonly kind: 'map'; readonly entries: readonly ConfigEntry[] }
);

/** `line` is 0 for the file as a whole. A reason quotes no value, which might be a secret. */
export type OnFault = (line: number, reason: string) => void;

/** Bounds the size of the tree. With DEPTH_MAX, it also stops aliases that refer to themselves. */
const NODES_MAX = 10_000;
const DEPTH_MAX = 8;
const NULL = /^(~|null|Null|NULL)$/;
/** Also matches an unclosed string or comment, so that no text is scanned twice. */
const JSON_STRING_OR_COMMENT =
  /"(?:[^"\\\n]|\\.)*"?|'[^'\n]*'|(?<=^|[\s,{}[\]"])(?:#.*|\/\/.*|\/\*[\s\S]*?(?:\*\/|$))/g;
const STRING_OR_UNCLOSED = /^["']|^\/\*(?![\s\S]*\*\/$)/;
const HINTS: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'indent with spaces',
  BAD_DQ_ESCAPE: 'write a backslash as \\\\',
  BAD_INDENT: 'check the indentation, and the brackets before this line',
  BLOCK_AS_IMPLICIT_KEY: 'check the indentation, and quote a value that contains ": "',
  MULTILINE_IMPLICIT_KEY: 'write `key: value`, with a space after the colon',
  TAG_RESOLVE_FAILED: 'remove the tag',
};
const QUOTE_HINT = 'write `key: value`, and quote a value that begins with [, { or *';

/** Loads the YAML parser at its first use, because most commands never need it. */
function yaml(): typeof import('yaml') {
  return createRequire(import.meta.url)('yaml');
}

/** Text that is copied from a web page may be indented with no-break spaces. */
function withPlainSpaces(text: string): string {
  return text
    .replace(/^\ufeff+/, '')
    .replace(/\r\n?/g, '\n')
    .replace(/^[ \u00a0]+|[:-]\u00a0/gm, (match) => match.replaceAll('\u00a0', ' '));
}

/** YAML reads JSON and its trailing commas, but not its comments. Lines keep their numbers. */
function withoutJsonComments(text: string): string {
  const blanked = text.replace(JSON_STRING_OR_COMMENT, (match) =>
    STRING_OR_UNCLOSED.test(match) ? match : match.replace(/[^\n]/g, ' '),
  );
  return /^\s*(\{|$)/.test(blanked) ? blanked.replace(/^[ \t]+/gm, ' ') : text;
}

/** The node that each alias names. The library's own lookup walks the document for each alias. */
function targetsOf(document: Document): Map<unknown, unknown> {
  const anchors = new Map<string, unknown>();
  const targets = new Map<unknown, unknown>();
  yaml().visit(document, {
    Alias: (_, alias) => void targets.set(alias, anchors.get(alias.source)),
    Value: (_, node) => void (node.anchor && anchors.set(node.anchor, node)),
  });
  return targets;
}

function treeOf(document: Document, lines: LineCounter, onFault: OnFault): ConfigNode {
  const { isAlias, isMap, isScalar, isSeq } = yaml();
  const targets = targetsOf(document);
  let nodesLeft = NODES_MAX;
  const convert = (given: unknown, outerLine: number, depth: number): ConfigNode => {
    const offset = (given as { range?: readonly number[] } | null)?.range?.[0];
    const line = offset === undefined ? outerLine : lines.linePos(offset).line;
    const node = isAlias(given) ? targets.get(given) : given;
    nodesLeft -= 1;
    if (nodesLeft === -1) onFault(line, `the file has more than ${NODES_MAX} values`);
    if (nodesLeft < 0) return { kind: 'text', line, text: '' };
    if (node === undefined) onFault(line, `an alias has no anchor; ${QUOTE_HINT}`);
    else if (depth > DEPTH_MAX) onFault(line, 'the value is nested too deeply');
    else if (isSeq(node)) {
      return { kind: 'list', line, items: node.items.map((at) => convert(at, line, depth + 1)) };
    } else if (isMap(node)) {
      const entries = node.items.map((pair) => {
        const key = convert(pair.key, line, depth + 1);
        const value = convert(pair.value, key.line, depth + 1);
        return { key: key.kind === 'text' ? key.text : '', line: key.line, value };
      });
      return { kind: 'map', line, entries };
    } else if (isScalar(node)) {
      const text = String(node.value ?? '').trim();
      if (text.includes('\ufffd')) onFault(line, 'has a damaged character; type the value again');
      return { kind: 'text', line, text: node.type === 'PLAIN' && NULL.test(text) ? '' : text };
    }
    return { kind: 'text', line, text: '' };
  };
  return convert(document.contents, 1, 0);
}

/** The top-level entries, with any duplicates. Null after a fault, at most one for each line. */
export function parseConfig(saved: string, report: OnFault): readonly ConfigEntry[] | null {
  const faulty = new Set<number>();
  const onFault: OnFault = (line, reason) => {
    if (!faulty.has(line)) report(line, reason);
    faulty.add(line);
  };
  const text = withPlainSpaces(saved);
  const fenceAt = text.split('\n').findIndex((line) => line.startsWith('```'));
  if (fenceAt >= 0) {
    report(fenceAt + 1, 'remove the lines with ```, which are Markdown');
    return null;
  }
  const lineCounter = new (yaml().LineCounter)();
  const documents = yaml().parseAllDocuments(withoutJsonComments(text), {
    schema: 'failsafe',
    uniqueKeys: false,
    prettyErrors: false,
    lineCounter,
  });
  for (const { code, message, pos } of documents.flatMap((at) => [...at.errors, ...at.warnings])) {
    const what = message.replace(/: .*/s, '');
    onFault(lineCounter.linePos(pos[0]).line, `${what}; ${HINTS[code] ?? QUOTE_HINT}`);
  }
  if (faulty.size > 0) return null;
  const [tree, second] = documents
    .map((document) => treeOf(document, lineCounter, onFault))
    .filter((node) => node.kind !== 'text' || node.text !== '');
  if (second !== undefined) onFault(second.line, 'a second document begins; remove the ---');
  if (tree !== undefined && tree.kind !== 'map') {
    onFault(tree.line, 'write one `key: value` on each line, or a JSON object');
  }
  if (faulty.size > 0) return null;
  return tree?.kind === 'map' ? tree.entries : [];
}

/** Like parseConfig. It reads a bounded amount, because the path may be a pipe or a device. */
export async function readConfigFile(
  file: string,
  onFault: OnFault,
): Promise<readonly ConfigEntry[] | null> {
  let text: string | undefined;
  try {
    const bytes = Buffer.concat(await createReadStream(file, { end: MIB }).toArray());
    if (bytes.length <= MIB) text = decodeText(bytes);
    else onFault(0, `${file} is larger than 1 MiB, so it is not a configuration file`);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    onFault(0, error instanceof NotUtf8 ? `${file} ${message}` : `cannot read ${file} (${code})`);
  }
  return text === undefined ? null : parseConfig(text, onFault);
}
