/**
 * What the caller may see, by the rules that the node has sent. The page asks for nothing else,
 * because refusals are counted and audited.
 */
import { html } from './markup.js';
import type { Caller } from './node.js';

function prefixesOf({ auth_enabled: isOn, rules }: Caller, verb: string): string[] {
  return isOn
    ? rules.filter(({ verbs }) => verbs.includes(verb)).map(({ prefix }) => prefix)
    : [''];
}

/** True if the verb is granted on this lock. */
export function allows(caller: Caller, verb: string, name: string): boolean {
  return prefixesOf(caller, verb).some((prefix) => name.startsWith(prefix));
}

/** True if the verb is granted on any name under `wanted`; the node leaves out the others. */
export function allowsSome(caller: Caller, verb: string, wanted = ''): boolean {
  const overlaps = (prefix: string): boolean =>
    wanted.startsWith(prefix) || prefix.startsWith(wanted);
  return prefixesOf(caller, verb).some(overlaps);
}

/** Stands in for what the caller may not see. */
export function Needs({ what, verb }: { what: string; verb: string }) {
  return html`<p class="quiet needs">${what} needs the verb <code>${verb}</code>.</p>`;
}

/** Says so if the caller sees only some names. */
export function Narrowed({ caller, verb }: { caller: Caller; verb: string }) {
  const prefixes = [...new Set(prefixesOf(caller, verb))];
  if (prefixes.length === 0 || prefixes.includes('')) return html``;
  return html`<p class="quiet narrowed">Only names under ${prefixes.join(', ')} are shown.</p>`;
}
