/**
 * What the caller may see, by the rules that the node has sent. The page asks for nothing else,
 * because refusals are counted and audited.
 */
import { printable } from '../views/shell-quote.js';
import { html } from './markup.js';
import type { Caller } from './node.js';

/** The verbs that include another, as in the schema. */
export const INCLUDED_IN: Readonly<Record<string, readonly string[]>> = {
  read: ['lock', 'list', 'watch', 'audit', 'force', 'backup'],
  status: ['members', 'scrub', 'backup', 'settings', 'shards'],
};

function prefixesOf({ auth_enabled: isOn, rules }: Caller, verb: string): string[] {
  const grants = (each: string): boolean => each === verb || !!INCLUDED_IN[verb]?.includes(each);
  return isOn ? rules.filter(({ verbs }) => verbs.some(grants)).map(({ prefix }) => prefix) : [''];
}

/** True if the verb is granted on this lock. */
export function allows(caller: Caller, verb: string, name: string): boolean {
  return prefixesOf(caller, verb).some((prefix) => name.startsWith(prefix));
}

/** True if the verb is granted on some name that begins with `prefix`. */
export function allowsUnder(caller: Caller, verb: string, prefix: string): boolean {
  return prefixesOf(caller, verb).some((own) => prefix.startsWith(own) || own.startsWith(prefix));
}

/** True if the verb is granted on any name; the node leaves out the others. */
export function allowsSome(caller: Caller, verb: string): boolean {
  return prefixesOf(caller, verb).length > 0;
}

/** Stands in for what the caller may not see. */
export function Needs({ what, verb }: { what: string; verb: string }) {
  return html`<p class="quiet needs">${what} needs the verb <code>${verb}</code>.</p>`;
}

/** Says so if the caller sees only some names. */
export function Narrowed({ caller, verb }: { caller: Caller; verb: string }) {
  const prefixes = [...new Set(prefixesOf(caller, verb))];
  if (prefixes.length === 0 || prefixes.includes('')) return html``;
  const list = printable(prefixes.join(', '));
  return html`<p class="quiet narrowed">Only names under ${list} are shown.</p>`;
}
