/** Turns the entries of a configuration file into values of `serve`'s flags. */
import { homedir } from 'node:os';
import path from 'node:path';
import type { OptionSpec } from '../../ops/terminal/command.js';
import { existsAsWritten } from '../../ops/terminal/typed-value.js';
import type { ConfigEntry, ConfigNode } from './config-file.js';
import { SERVE_FLAGS } from './flags.js';
import {
  type Given,
  isMemberList,
  isPath,
  type Layer,
  normalName,
  type Problem,
  plainText,
  problemOf,
  splitList,
  suggestName,
  switchOf,
} from './given.js';

const NOT_IN_FILE = new Set(['config', 'check']);
const KEYS = SERVE_FLAGS.map(({ name }) => name).filter((name) => !NOT_IN_FILE.has(name));
/** Other names, in the form of normalName. */
const ALIASES = new Map([
  ['datadir', 'data'],
  ['id', 'nodeid'],
]);
/** Treating an empty one as absent would start a single node, or turn encryption off. */
const NEVER_EMPTY = /^(peers|encryption-key-.*)$/;
const BOOTSTRAP_REFUSAL =
  'is not allowed in a file, because nodes that have lost their data would create a new cluster, ' +
  'and fencing tokens would start again. Remove it, and run `holdfast init` once';

function flagOf(key: string): OptionSpec | undefined {
  const normal = ALIASES.get(normalName(key)) ?? normalName(key);
  return SERVE_FLAGS.find(
    ({ name, kind }) =>
      normalName(name) === normal || (kind === 'list' && `${normalName(name)}s` === normal),
  );
}

export class FileLayer {
  readonly values: Layer = new Map();
  /** The flags whose value in this file was refused. */
  readonly refused = new Set<string>();
  private readonly lines = new Map<string, number>();

  /** @param directory where another machine has the file; a path with `~/` then stays as it is */
  constructor(
    private readonly file: string,
    private readonly problems: Problem[],
    private readonly directory?: string,
  ) {}

  /** @param section the key that the entries are nested in, as in `tls: { cert: … }` */
  read(entries: readonly ConfigEntry[], section = ''): void {
    for (const { key: own, line, value } of entries) {
      const key = section === '' ? own : `${section}-${own}`;
      const flag = flagOf(key);
      const isSection = SERVE_FLAGS.some(({ name }) => name.startsWith(`${key.toLowerCase()}-`));
      const takesMap = flag?.value.includes('=') === true;
      if (value.kind === 'map' && isSection && !takesMap) this.read(value.entries, key);
      else if (flag !== undefined) this.readFlag(flag, line, value);
      else if (!isSection || value.kind !== 'text' || value.text !== '') this.refuseKey(key, line);
    }
  }

  private refuse(name: string, line: number, reason: string): void {
    this.problems.push(problemOf(name, `${this.file}:${line}`, reason));
    this.refused.add(name);
  }

  private refuseKey(key: string, line: number): void {
    const isPart = (name: string): boolean => name.split('-').includes(key.toLowerCase());
    const meant = suggestName(key, KEYS) ?? KEYS.filter(isPart).join(' or ');
    const advice = meant === '' ? '`holdfast serve --help` lists them' : `did you mean ${meant}?`;
    // What follows a colon or `=` was meant as a value.
    const [shown = '', rest] = key.split(/[:=]/);
    const reason = rest === undefined ? `is not a key; ${advice}` : 'write `key: value`';
    this.refuse(shown, line, reason);
    this.refused.add(meant);
  }

  private readFlag(flag: OptionSpec, line: number, node: ConfigNode): void {
    const { name } = flag;
    const earlier = this.lines.get(name);
    this.lines.set(name, earlier ?? line);
    if (earlier !== undefined) this.refuse(name, line, `is set on line ${earlier} too; remove one`);
    else if (NOT_IN_FILE.has(name)) this.refuse(name, line, `use the flag --${name} instead`);
    else {
      const items = this.itemsOf(flag, node);
      if (items.length > 0) this.values.set(name, items);
      else if (NEVER_EMPTY.test(name) && !this.refused.has(name)) {
        this.refuse(name, line, 'is empty; give a value, or remove the key');
      }
    }
  }

  private itemsOf(flag: OptionSpec, node: ConfigNode): Given[] {
    if (node.kind === 'text') {
      // A node stays in the directory where an earlier release put it, even if that has quotes.
      const isLiteral = isPath(flag) && existsAsWritten(this.resolve(node.text));
      const plain = isLiteral ? node.text : plainText(flag, node.text);
      const texts = plain === '' ? [] : splitList(flag, plain);
      return texts.flatMap((text) => this.givenOf(flag, text, node.line));
    }
    if (node.kind === 'list' && (flag.kind === 'list' || isMemberList(flag))) {
      return node.items.flatMap((item) => this.itemsOf(flag, item));
    }
    if (node.kind === 'map' && flag.value.includes('=')) return this.pairsOf(flag, node.entries);
    const wanted = flag.kind === 'flag' ? 'true or false' : `one ${flag.value}`;
    const advice = 'quote a value that begins with [ or {';
    this.refuse(flag.name, node.line, `give ${wanted}, not a ${node.kind}; ${advice}`);
    return [];
  }

  /** Reads `name: value` pairs, or one member as `{ id, address }`. */
  private pairsOf(flag: OptionSpec, entries: readonly ConfigEntry[]): Given[] {
    const [id, address] = ['id', 'address'].map((key) => entries.find((at) => at.key === key));
    const isMember = entries.length === 2 && address !== undefined && id?.value.kind === 'text';
    const pairs = isMember ? [{ ...address, key: id.value.text }] : entries;
    return pairs.flatMap(({ key, line, value }) => {
      const source = `${this.file}:${line}`;
      if (value.kind !== 'text' || value.text.includes(',')) {
        this.refuse(flag.name, line, `give one value for ${key}, as in ${flag.value}`);
        return [];
      }
      const isAbsent = value.text === '' && !isMemberList(flag);
      return isAbsent ? [] : [{ text: `${key}=${plainText(flag, value.text)}`, source }];
    });
  }

  private givenOf(flag: OptionSpec, given: string, line: number): Given[] {
    const text = flag.kind === 'flag' ? switchOf(given) : given;
    if (text === undefined) this.refuse(flag.name, line, `give true or false, not '${given}'`);
    else if (flag.name === 'bootstrap' && text === 'true') {
      this.refuse(flag.name, line, BOOTSTRAP_REFUSAL);
    } else if (isPath(flag) && /\$\{|^\$/.test(text)) {
      this.refuse(flag.name, line, 'variables are not expanded; write the path itself');
    } else {
      const value = isPath(flag) ? this.resolve(text) : text;
      return [{ text: value, source: `${this.file}:${line}` }];
    }
    return [];
  }

  /** A path is relative to the file's directory. A pipe has none. */
  private resolve(text: string): string {
    const isInHome = text.startsWith('~/');
    if (this.directory !== undefined) return isInHome ? text : path.resolve(this.directory, text);
    if (isInHome) return path.join(homedir(), text.slice(2));
    const isPipe = /^\/(dev\/(stdin$|fd\/)|proc\/\w+\/fd\/)/.test(this.file);
    return path.resolve(isPipe ? '' : path.dirname(this.file), text);
  }
}
