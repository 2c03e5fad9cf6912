/** The credentials of an HTTP sink: those in its URL, and headers from a file. None is quoted. */

import { statSync } from 'node:fs';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import { readSmallFile, whyUnreadable } from '../../storage/small-file.js';
import { OptionError } from '../terminal/option-error.js';

export type SinkHeaders = Readonly<Record<string, string>>;

const OPTION = '--header-file';
const HEADER_LINE = /^([\w!$%&'*+.^`|~-]+):[ \t]*([\t -~]+)$/;
/** These describe the body or the connection, so only the sender can know them. */
const RESERVED = /^(connection|content-length|expect|host|keep-alive|transfer-encoding|upgrade)$/;

/** fetch() rejects a URL with a user or password, so they become Basic authentication. */
export function splitCredentials(target: string): { url: string; headers: SinkHeaders } {
  if (!URL.canParse(target)) {
    throw new OptionError('--to', 'is not a valid URL; in a password, percent-encode / ? and #');
  }
  const url = new URL(target);
  if (url.username === '' && url.password === '') return { url: target, headers: {} };
  const byteOf = (_: string, hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
  const pair = `${url.username}:${url.password}`.replace(/%([\da-f]{2})/gi, byteOf);
  url.username = '';
  url.password = '';
  return { url: url.href, headers: { authorization: `Basic ${btoa(pair)}` } };
}

function readHeaders(file: string): SinkHeaders {
  let text: string;
  try {
    text = decodeText(readSmallFile(file));
  } catch (error) {
    if (error instanceof NotUtf8) throw new OptionError(OPTION, `${file} ${error.message}`);
    throw new OptionError(OPTION, `cannot read the file (${whyUnreadable(error)})`);
  }
  const entries = text.split('\n').flatMap((line, at) => {
    if (/^\s*(#|$)/.test(line)) return [];
    const [, given, value] = HEADER_LINE.exec(line.trim()) ?? [];
    const name = given?.toLowerCase();
    if (name === undefined) throw new OptionError(OPTION, `line ${at + 1} is not "Name: value"`);
    if (RESERVED.test(name)) throw new OptionError(OPTION, `the header ${name} cannot be set`);
    return [[name, value]];
  });
  if (entries.length === 0) throw new OptionError(OPTION, 'the file has no header');
  return Object.fromEntries(entries);
}

/** Reads the file at each call, so that its secret can be rotated. Both throw OptionError. */
export function headerSource(file: string): () => SinkHeaders {
  const first = readHeaders(file);
  // A pipe can be read only once.
  return statSync(file).isFile() ? () => readHeaders(file) : () => first;
}
