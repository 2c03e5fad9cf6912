/**
 * Turns the arguments and environment of a job into a command that Node can start.
 *
 * Node can pass only UTF-8 to a child, and it resets every signal to its default. A job that needs
 * other bytes or an ignored SIGHUP is started by a shell, which then replaces itself with the job.
 * If only a parent could tell how the job has ended, the shell stays and reports that.
 */
import { isUtf8 } from 'node:buffer';
import { constants } from 'node:os';
import { OptionError } from '../../ops/terminal/option-error.js';
import type { JobCommand } from '../watchdog/lines.js';
import { readProcFile } from '../watchdog/process-table.js';
import { ENDING_SIGNALS } from '../watchdog/signals.js';
import { hasHiddenStatus } from './hidden-status.js';

/** Variables that a shell sets or drops by itself. */
const SHELL_VARIABLES = ['_', 'IFS', 'OLDPWD', 'OPTIND', 'PPID', 'PS1', 'PS2', 'PWD', 'SHLVL'];
const SHELL_NAME = /^[A-Za-z_]\w*$/;
/** Linux allows 128 KiB per variable, and escaping turns a byte into up to five. */
const PART_BYTES = 24_000;

const REAL_TIME_SIGNALS = Array.from({ length: 31 }, (_, at) => 34 + at);
/** Lets a shell that waits for the job survive signals. The job does not inherit this trap. */
const OUTLAST_SIGNALS = [
  'trap :',
  ...ENDING_SIGNALS.map((signal) => constants.signals[signal]),
  ...REAL_TIME_SIGNALS,
].join(' ');

/** Bytes in a string, one character each. */
type Latin1 = string;

function bytesOf(text: string): Latin1 {
  return Buffer.from(text).toString('latin1');
}

function isText(bytes: Latin1): boolean {
  return isUtf8(Buffer.from(bytes, 'latin1'));
}

function quote(bytes: Latin1): Latin1 {
  return `'${bytes.replaceAll("'", `'\\''`)}'`;
}

/** False if a launcher has changed or removed the variable since the process started. */
function isCurrent(entry: Latin1): boolean {
  const text = Buffer.from(entry, 'latin1').toString();
  // Node cannot look up a name that is not UTF-8.
  return !isText(nameOf(entry)) || text === `${nameOf(text)}=${process.env[nameOf(text)]}`;
}

/** The `NAME=value` entries of this process's environment that are not UTF-8. */
function binaryVariables(): Latin1[] {
  const entries = readProcFile(process.pid, 'environ').split('\0');
  return entries.filter((entry) => entry.includes('=') && !isText(entry) && isCurrent(entry));
}

function nameOf(entry: Latin1): Latin1 {
  return entry.slice(0, entry.indexOf('='));
}

/** The script travels in the environment, which other users cannot read, unlike arguments. */
function runByShell(script: Latin1, environment: Readonly<Record<string, string>>): JobCommand {
  const parts: Record<string, string> = {};
  for (let at = 0; at < script.length; at += PART_BYTES) {
    parts[`HOLDFAST_SCRIPT_${at / PART_BYTES}`] = script
      .slice(at, at + PART_BYTES)
      .replace(/[\\\x80-\xff]/g, (byte) => `\\0${byte.charCodeAt(0).toString(8)}`);
  }
  const names = Object.keys(parts);
  const values = names.map((name) => `"$${name}"`).join(' ');
  const run = `eval "unset ${names.join(' ')}; $(printf %b ${values})"`;
  return {
    file: '/bin/sh',
    args: ['-c', run, 'holdfast'],
    environment: { ...environment, ...parts },
  };
}

/**
 * Plans the start of a job with this process's environment.
 *
 * @param args the command and its arguments, as bytes.
 * @param withheld the names of variables that the job must not get.
 * @returns a command that passes on variables added to its `environment`. Throws OptionError for a
 *   command that cannot be started unchanged.
 */
export function planJob(
  args: readonly Buffer[],
  ignoresHangUp: boolean,
  withheld: readonly string[] = [],
): JobCommand {
  const environment = { ...process.env } as Record<string, string>;
  for (const name of withheld) delete environment[name];
  const binary = binaryVariables().filter((entry) => !withheld.includes(nameOf(entry)));
  const [file = '', ...rest] = args.map(String);
  const shellStays = hasHiddenStatus(file, rest);
  if (!shellStays && !ignoresHangUp && binary.length === 0 && args.every((arg) => isUtf8(arg))) {
    return { file, args: rest, environment };
  }
  if (file.includes('=')) {
    const problem = 'cannot have "=" in its name here, because a shell must start it';
    throw new OptionError('COMMAND', `${problem}; run it through sh -c`);
  }
  const binaryNames = new Set(binary.map(nameOf));
  const texts = Object.entries(environment)
    .map(([name, value]) => bytesOf(`${name}=${value}`))
    .filter((entry) => !binaryNames.has(nameOf(entry)));
  // env(1) restores the variables that do not survive a shell, such as bash's exported functions.
  const survives = (entry: Latin1): boolean =>
    SHELL_NAME.test(nameOf(entry)) && !SHELL_VARIABLES.includes(nameOf(entry));
  const restored = [...texts, ...binary].filter((entry) => !survives(entry));
  const unset = SHELL_VARIABLES.flatMap((name) => ['-u', name]);
  const envArgs = [...unset, '--', ...restored, ...args.map((arg) => arg.toString('latin1'))];
  const command = `/usr/bin/env ${envArgs.map(quote).join(' ')}`;
  const script = [
    ...(shellStays ? [OUTLAST_SIGNALS] : []),
    ...(ignoresHangUp ? ["trap '' HUP"] : []),
    ...binary.filter(survives).map((entry) => `export ${quote(entry)}`),
    shellStays ? `${command}; exit $?` : `exec ${command}`,
  ];
  return runByShell(script.join('\n'), environment);
}
