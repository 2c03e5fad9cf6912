/**
 * Combines flags, environment variables and the configuration file, in this order of precedence,
 * into the options of a node. It finds all problems, each with its source, and writes nothing.
 */
import type { Output } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import type { FlagInput } from '../../ops/terminal/flag-rows.js';
import { OptionError, OptionErrors } from '../../ops/terminal/option-error.js';
import { NODE_ID_PLACEHOLDER } from '../../ops/terminal/typed-value.js';
import { SETTING_RANGES } from '../../schema/settings.js';
import type { ServeOptions } from '../../server/serve-options.js';
import type { KeySources } from '../../storage/encryption/key-source.js';
import { combineKeySources, variableOf } from '../encryption-flags.js';
import {
  findMarked,
  findMisspelt,
  readEnvironment,
  separateClientTls,
} from './environment-layer.js';
import { FileLayer } from './file-layer.js';
import { SERVE_FLAGS } from './flags.js';
import {
  type Given,
  GivenValues,
  isPath,
  type Layer,
  normalName,
  type Problem,
  problemOf,
  readTyped,
  suggestName,
} from './given.js';
import type { Machine } from './node-addresses.js';
import { readServeOptions } from './node-options.js';

export interface Configuration {
  /** Null if there are problems. */
  readonly options: ServeOptions | null;
  readonly given: GivenValues;
  readonly problems: readonly Problem[];
  readonly warnings: readonly string[];
}

interface Sources {
  readonly values: Layer;
  readonly problems: Problem[];
  readonly warnings: string[];
  /** True for a flag whose value is unknown because of a problem that is reported already. */
  isUnknown(name: string): boolean;
}

const SETTING_NAMES = Object.keys(SETTING_RANGES);
const MARKED = 'is ignored, because its file begins with a byte order mark; save it without one';

function readCommandLine(input: FlagInput, problems: Problem[]): Layer {
  const layer: Layer = new Map();
  for (const flag of SERVE_FLAGS) {
    const { name, kind } = flag;
    const single = kind === 'flag' ? (input.flag(name) ? 'true' : undefined) : input.text(name);
    const texts = kind === 'list' ? input.list(name) : [single ?? []].flat();
    const source = `--${name}`;
    const items = texts.flatMap((typed) => {
      const text = readTyped(flag, { text: typed, source }, problems);
      return text === undefined ? [] : [{ text, source }];
    });
    if (items.length > 0) layer.set(name, items);
  }
  return layer;
}

async function readFile(
  named: Given,
  problems: Problem[],
  directory?: string,
): Promise<FileLayer | null> {
  const { readConfigFile } = await import('./config-file.js');
  const entries = await readConfigFile(named.text, (line, reason) => {
    const source = `${named.text}:${line}`;
    const inFile = { option: '--config', source, message: `${source}: ${reason}` };
    problems.push(line === 0 ? problemOf('config', named.source, reason) : inFile);
  });
  if (entries === null) return null;
  const layer = new FileLayer(named.text, problems, directory);
  layer.read(entries);
  return layer;
}

/** Each setting comes from the first layer that has it. */
function mergeSettings(layers: readonly Layer[]): Given[] {
  const nameOf = ({ text }: Given): string => text.split('=')[0]?.trim() ?? '';
  const merged: Given[] = [];
  for (const layer of layers) {
    const items = (layer.get('setting') ?? []).map((item) => {
      const name = SETTING_NAMES.find((known) => normalName(known) === normalName(nameOf(item)));
      return { ...item, text: item.text.replace(/^[^=]*/, (typed) => name ?? typed) };
    });
    merged.push(...items.filter((item) => !merged.some((at) => nameOf(at) === nameOf(item))));
  }
  return merged;
}

function merge(layers: readonly Layer[]): Layer {
  const values: Layer = new Map();
  for (const { name } of SERVE_FLAGS) {
    // A key's file and its command are two forms of one value.
    const forms = ['-file', '-command'].map((form) => name.replace(/-(file|command)$/, form));
    const layer = layers.find((each) => forms.some((form) => each.has(form)));
    const items = name === 'setting' ? mergeSettings(layers) : (layer?.get(name) ?? []);
    if (items.length > 0) values.set(name, items);
  }
  return values;
}

async function readSources(
  input: FlagInput,
  environment: NodeJS.ProcessEnv,
  directory?: string,
): Promise<Sources> {
  const problems: Problem[] = [];
  const warnings: string[] = [];
  const flags = readCommandLine(input, problems);
  const variables = readEnvironment(environment, problems);
  const [named] = flags.get('config') ?? variables.get('config') ?? [];
  const file = named === undefined ? undefined : await readFile(named, problems, directory);
  const hasCertificate = flags.has('tls-cert') || file?.values.has('tls-cert') === true;
  const clientCa = separateClientTls(variables, hasCertificate, warnings);
  const layers = [flags, variables, ...(file ? [file.values] : [])];
  if (layers.some((layer) => layer.has('tls-cert'))) layers.push(clientCa);
  const values = merge(layers);
  for (const [variable, name] of findMarked(environment)) {
    // Without one of these, the node would be alone, unprotected or in no directory.
    const isNeeded = /^(config|data|peers|tls-|auth-|encryption-)/.test(name) && !values.has(name);
    if (isNeeded) problems.push(problemOf(name, variable, MARKED));
    else warnings.push(`${variable} ${MARKED}`);
  }
  const isUnknown = (name: string): boolean =>
    file === null ||
    problems.some(({ option }) => option === `--${name}`) ||
    !!file?.refused.has(name);
  // Without peers the node would start as a cluster by itself.
  const lacksPeers = !values.has('peers') && !isUnknown('peers');
  for (const [variable, meant] of findMisspelt(environment)) {
    const reason = `is not a variable; did you mean ${variableOf(meant)}?`;
    // Ignoring one of these would leave plain text open.
    const asksForTls = /^tls-(cert|key|required)$/.test(meant) && Boolean(environment[variable]);
    const isUnsafe =
      (meant.startsWith('peer') && lacksPeers) ||
      (asksForTls && !values.has(meant) && !isUnknown(meant));
    if (isUnsafe) problems.push(problemOf(meant, variable, reason));
    else warnings.push(`${variable} ${reason}`);
  }
  if (lacksPeers && environment[variableOf('peers')] !== undefined) {
    problems.push(problemOf('peers', variableOf('peers'), 'is empty; give a value, or unset it'));
  }
  return { values, problems, warnings, isUnknown };
}

/** Replaces NODE_ID_PLACEHOLDER in all paths, if the id is known. */
function fillPaths(values: Layer, machine?: Machine): GivenValues {
  const given = new GivenValues(values);
  const found = readServeOptions(given, new OptionErrors(), {}, machine)?.nodeId;
  const nodeId = given.text('node-id') ?? found ?? NODE_ID_PLACEHOLDER;
  const filled = new Map(values);
  for (const { name } of SERVE_FLAGS.filter((flag) => isPath(flag) && flag.name !== 'config')) {
    const items = (values.get(name) ?? []).map(({ text, source }) => {
      return { text: text.replaceAll(NODE_ID_PLACEHOLDER, String(nodeId)), source };
    });
    filled.set(name, items);
  }
  return new GivenValues(filled);
}

function keySourcesOf(given: GivenValues): KeySources | null {
  return combineKeySources((stem, kinds) =>
    kinds.flatMap((kind) =>
      given.all(`${stem}-${kind}`).map(({ text: value, source }) => {
        // An unset shell variable must not turn encryption off.
        if (value === '') throw new OptionError(source, 'is empty');
        const origin = /:\d+$/.test(source) ? `${source}: ${stem}-${kind}` : source;
        return { kind, value, origin };
      }),
    ),
  );
}

/** Names the source of the value that an error is about. */
function locate({ option, reason, item, message }: OptionError, given: GivenValues): Problem {
  if (!option.startsWith('--')) return { option, source: option, message };
  const name = option.slice(2);
  const items = given.all(name.split(' ')[0] ?? '');
  const { source = '' } = items.findLast(({ text }) => text === item) ?? items[0] ?? {};
  const typed = name === 'setting' ? (item?.split('=')[0] ?? '') : '';
  const meant = SETTING_NAMES.includes(typed) ? undefined : suggestName(typed, SETTING_NAMES);
  const advice = `${typed} is not a setting; did you mean ${meant}?`;
  return problemOf(name, source, meant === undefined ? reason : advice);
}

/**
 * @param place stands in for this machine, and for the directory that has the file. With `only`,
 *   all flags whose names do not match are left at their defaults.
 */
export async function configure(
  input: FlagInput,
  environment: NodeJS.ProcessEnv,
  place: { machine?: Machine; directory?: string; only?: RegExp } = {},
): Promise<Configuration> {
  const sources = await readSources(input, environment, place.directory);
  const { values, problems, warnings, isUnknown } = sources;
  for (const name of values.keys()) if (place.only?.test(name) === false) values.delete(name);
  const given = fillPaths(values, place.machine);
  const errors = new OptionErrors();
  const keySources = errors.check(() => keySourcesOf(given)) ?? null;
  const read = readServeOptions(given, errors, environment, place.machine);
  const found = errors.all.map((error) => locate(error, given));
  problems.push(...found.filter(({ source, option }) => source || !isUnknown(option.slice(2))));
  const lineOf = ({ source }: Problem): number => Number(/:(\d+)$/.exec(source)?.[1] ?? 0);
  problems.sort((left, right) => lineOf(left) - lineOf(right));
  const options = read === undefined || problems.length > 0 ? null : { ...read, keySources };
  return { options, given, problems, warnings };
}

/** The data directory of the node that has this configuration, or why it is unknown. */
export async function findDataDirectory(
  input: FlagInput,
  environment: NodeJS.ProcessEnv,
): Promise<string | readonly Problem[]> {
  const { values, problems } = await readSources(input, environment);
  if (problems.length > 0) return problems;
  const directory = fillPaths(values).all('data')[0]?.text ?? '';
  if (directory !== '' && !directory.includes(NODE_ID_PLACEHOLDER)) return directory;
  const message =
    directory === ''
      ? 'is required: name the node’s data directory, or its --config'
      : `has ${NODE_ID_PLACEHOLDER}, but the node’s id is unknown: set HOLDFAST_NODE_ID`;
  return [problemOf('data', '', message)];
}

/** The names of the flags that the file of --config sets. */
export async function readFileKeys(
  input: FlagInput,
): Promise<{ readonly keys: readonly string[]; readonly problems: readonly Problem[] }> {
  const { values, problems } = await readSources(input, {});
  return { keys: [...values.keys()].filter((name) => name !== 'config'), problems };
}

/** Prints a line for each problem, or one JSON object for all. Returns the exit code. */
export function reportProblems(problems: readonly Problem[], output: Output): number {
  if (output.isJson) {
    const message = problems.map((problem) => problem.message).join('\n');
    const places = problems.map(({ option, source }) => ({ option, source }));
    output.failure('USAGE', message, { option: problems[0]?.option, problems: places });
  } else {
    for (const { message } of problems) output.failure('USAGE', message, {});
  }
  return ExitCode.Usage;
}
