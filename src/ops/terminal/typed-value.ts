/**
 * Removes what surrounds a value as people type and save it. A shell, YAML and systemd remove
 * quotes, but `docker --env-file` passes them on, and a script with CRLF line ends leaves a CR.
 */
import { existsSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { unquoted } from '../../views/shell-quote.js';
import { OptionError } from './option-error.js';

/** Whole numbers as programs write them: 100_000, 100000.0 and 1e+06. */
const OTHER_WHOLE = /^(\d{1,3}(_\d{3})+|\d+\.0|\d+(\.\d+)?e\+?\d{1,2})$/i;

/** In a path, this stands for the node's id, so that all nodes can have the same file. */
export const NODE_ID_PLACEHOLDER = '{node-id}';

/** A whole number in decimal digits. Any other text is returned unchanged. */
export function inDigits(text: string): string {
  return OTHER_WHOLE.test(text) ? String(Number(text.replaceAll('_', ''))) : text;
}

/** True if the path exists. With NODE_ID_PLACEHOLDER, it must do so for any one node. */
export function existsAsWritten(text: string): boolean {
  const at = text.indexOf(NODE_ID_PLACEHOLDER);
  if (at < 0) return existsSync(text);
  const start = text.lastIndexOf(path.sep, at) + 1;
  try {
    return readdirSync(text.slice(0, start) || '.').some((name) => {
      const [id] = /^\d+/.exec(name.slice(at - start)) ?? [];
      return id !== undefined && existsSync(text.replaceAll(NODE_ID_PLACEHOLDER, id));
    });
  } catch {
    return false; // the directory above is missing or unreadable
  }
}

/**
 * The path that a flag or a variable means. A path that exists as it is written is never changed,
 * so a node stays in the directory where an earlier release put it. Throws OptionError.
 */
export function typedPath(option: string, text: string): string {
  const plain = unquoted(text);
  const isComment = !option.startsWith('--') && plain === text && /\s#/.test(text);
  const isUnusual = plain !== text || isComment || /^["'“”„‘’]|^~\/|^\$|\$\{/.test(text);
  if (!isUnusual || existsAsWritten(text)) return text;
  if (/^["'“”„‘’]/.test(plain)) {
    throw new OptionError(option, 'begins with a quote that does not end the value; remove it');
  }
  if (isComment) throw new OptionError(option, 'contains " #"; put a comment on a line of its own');
  if (/^\$|\$\{/.test(plain)) {
    throw new OptionError(option, 'variables are not expanded; write the path itself');
  }
  return plain.startsWith('~/') ? path.join(homedir(), plain.slice(2)) : plain;
}
