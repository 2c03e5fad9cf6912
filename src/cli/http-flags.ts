/**
 * The HTTP flags that `serve` takes and `dev` passes on to its nodes.
 *
 * This file has their names and help.
 * server/http-options.ts checks their values.
 */

import type { CommandInput, OptionSpec } from '../ops/terminal/command.js';
import { HTTP_ENGINES, type HttpFlags } from './serve/http-options.js';

export const HTTP_FLAGS: readonly OptionSpec[] = [
  {
    name: 'http-engine',
    kind: 'text',
    value: HTTP_ENGINES.join('|'),
    summary:
      'HTTP server: uWebSockets.js or Node’s own; auto takes uWebSockets.js when the installed ' +
      'build loads and parses correctly',
    defaultText: 'auto',
  },
  {
    name: 'http-name',
    kind: 'list',
    value: 'NAME',
    summary:
      'a host name to accept in Host and Origin, as NAME:PORT for a proxy on another port than ' +
      '80 or 443; may be repeated',
  },
  {
    name: 'http-prefix',
    kind: 'text',
    value: 'PATH',
    summary: 'also serve HTTP below this path, for a proxy that passes the path on unchanged',
  },
];

export function readHttpFlags(input: CommandInput): HttpFlags {
  return {
    httpEngine: input.text('http-engine'),
    httpName: input.list('http-name'),
    httpPrefix: input.text('http-prefix'),
  };
}
