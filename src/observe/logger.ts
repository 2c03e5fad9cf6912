/**
 * The node's logger: one JSON object per line, written through pino. Tokens, secrets, lease ids and
 * metadata are redacted by field name, in case a caller passes them by mistake. A lock name belongs
 * in one of NAME_FIELDS and never in the message, so that it can be redacted on request.
 */
import { pino, stdTimeFunctions } from 'pino';
import type { LogLevel } from './log-level.js';
import { openLogOutput } from './log-output.js';
import type { NameRedaction } from './name-redaction.js';

/** Fields of one line beside the message; values must survive JSON. */
export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
  fatal(fields: LogFields, message: string): void;
  /** True when a line of this level would be written: test before building a costly message. */
  isEnabled(level: LogLevel): boolean;
  /** A logger whose lines carry `fields` as well. */
  child(fields: LogFields): Logger;
}

export interface LogSink {
  write(line: string): unknown;
}

const SECRET_FIELDS = [
  'secret',
  'leaseId',
  'lease_id',
  'metadata',
  'token',
  'authToken',
  'authorization',
];
const NAME_FIELDS = ['name', 'names', 'lock', 'prefix'];

/** Redacts the fields at the top of a line and one level below. */
function redactionOf(names: NameRedaction | null) {
  const fields = names === null ? SECRET_FIELDS : [...SECRET_FIELDS, ...NAME_FIELDS];
  const censor = (value: unknown, path: string[]): unknown =>
    names !== null && NAME_FIELDS.includes(path.at(-1) ?? '') ? names.redact(value) : '[redacted]';
  return { paths: fields.flatMap((field) => [field, `*.${field}`]), censor };
}

type Base = ReturnType<typeof pino>;

class PinoLogger implements Logger {
  constructor(private readonly base: Base) {}

  debug(fields: LogFields, message: string): void {
    this.base.debug(fields, message);
  }

  info(fields: LogFields, message: string): void {
    this.base.info(fields, message);
  }

  warn(fields: LogFields, message: string): void {
    this.base.warn(fields, message);
  }

  error(fields: LogFields, message: string): void {
    this.base.error(fields, message);
  }

  fatal(fields: LogFields, message: string): void {
    this.base.fatal(fields, message);
  }

  isEnabled(level: LogLevel): boolean {
    return level !== 'silent' && this.base.isLevelEnabled(level);
  }

  child(fields: LogFields): Logger {
    return new PinoLogger(this.base.child(fields));
  }
}

/**
 * Creates a logger.
 *
 * @param fields added to every line, such as { node: 3 }.
 * @param sink defaults to synchronous standard output, so the last line before a crash is kept.
 * @param names replaces lock names; null leaves them as they are.
 */
export function createLogger(
  level: LogLevel,
  fields: LogFields,
  sink?: LogSink,
  names: NameRedaction | null = null,
): Logger {
  const options = {
    level,
    base: fields,
    messageKey: 'message',
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    redact: redactionOf(names),
  };
  const stream = sink ?? openLogOutput();
  return new PinoLogger(pino(options, stream as { write(line: string): void }));
}
