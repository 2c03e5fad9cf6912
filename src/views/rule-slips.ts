/**
 * Finds slips: mistakes that make a rule cover other names or callers than meant, as in `jobs/*`.
 *
 * Only what a user has just written is judged. The lock machine accepts every such rule, because
 * stored ones must replay and shards copy them. Lifting a rule is never a slip.
 */
import type { Condition } from '../schema/binding-claims.js';
import { VERB_ROWS, type Verb } from '../schema/verbs.js';

export interface Slip {
  /** The field with the mistake, as the HTTP API names it. */
  readonly field: string;
  /** Says what is wrong, what to write, and which option confirms it. */
  readonly message: string;
}

/** One lock, or the locks under a prefix. */
export interface Target {
  readonly name?: string | undefined;
  readonly prefix?: string | undefined;
}

const ENDS_WITHIN_WORD = /[\p{L}\p{N}\p{M}]$/u;
const CONFIRMATION = /give (wide|literal): true$/;

function slip(field: string, fault: string, option: 'wide' | 'literal'): Slip {
  return { field, message: `${fault}. If you mean it as it is, give ${option}: true` };
}

/** The message of a slip for a command line. Any other message stays as it is. */
export function withFlagAdvice(message: string): string {
  return message.replace(CONFIRMATION, 'add --$1');
}

function starFault(text: string): string {
  const start = JSON.stringify(text.slice(0, text.indexOf('*')));
  const fault = `${JSON.stringify(text)} is not a pattern: a * matches only itself`;
  return `${fault}. Give the prefix ${start}`;
}

/** A space at either end cannot be seen in a list, and a final % is a pattern of SQL. */
function edgeFault(text: string): string {
  const [edge] = /^\s|[\s%]$/u.exec(text) ?? [];
  return edge
    ? `${JSON.stringify(text)} matches only names that have that ${JSON.stringify(edge)}`
    : '';
}

function separatorFault(prefix: string): string {
  const [given, other] = [prefix, `${prefix}-other`].map((text) => JSON.stringify(text));
  return `the prefix ${given} also covers ${other}. End it with a separator, such as / or :`;
}

/** A name or prefix that looks like a pattern, and so misses the locks that were meant. */
export function patternSlip({ name, prefix }: Target): Slip | null {
  const [field, text = ''] = name === undefined ? ['prefix', prefix] : ['name', name];
  if (text.includes('*')) return slip(field, starFault(text), 'literal');
  if (edgeFault(text) !== '') return slip(field, edgeFault(text), 'literal');
  if (!name?.endsWith('/')) return null;
  const fault = `${JSON.stringify(name)} is one lock, not those under it. Give it as a prefix`;
  return slip(field, fault, 'literal');
}

function takesNames(verb: string): boolean {
  return VERB_ROWS[verb.trim() as Verb]?.scope === 'name';
}

export function grantSlip(verbs: readonly string[], prefix: string): Slip | null {
  const named = verbs.filter(takesNames);
  if (named.length === 0) return null;
  if (prefix === '') {
    const fault = `without a prefix, ${named.join(', ')} would be granted on every lock`;
    return slip('prefix', `${fault}. Give a prefix, such as "jobs/"`, 'wide');
  }
  if (prefix.includes('*')) return slip('prefix', starFault(prefix), 'wide');
  if (edgeFault(prefix) !== '') return slip('prefix', edgeFault(prefix), 'wide');
  return ENDS_WITHIN_WORD.test(prefix) ? slip('prefix', separatorFault(prefix), 'wide') : null;
}

/** Judges the values of a binding's conditions. */
export function valueSlip(conditions: readonly Condition[]): Slip | null {
  for (const { value, byPrefix } of conditions) {
    if (value.includes('*')) return slip('value', starFault(value), 'wide');
    if (byPrefix && /^[a-z]+:\/\/?$/i.test(value))
      return slip('value', `the prefix ${JSON.stringify(value)} covers every host`, 'wide');
    if (byPrefix && ENDS_WITHIN_WORD.test(value))
      return slip('value', separatorFault(value), 'wide');
  }
  return null;
}

function includesAll(conditions: readonly Condition[], parts: readonly Condition[]): boolean {
  return parts.every((part) =>
    conditions.some(
      ({ claim, value, byPrefix }) =>
        claim === part.claim && value === part.value && byPrefix === part.byPrefix,
    ),
  );
}

/**
 * A binding that leaves out a claim which another one tests. Its author probably wants both claims,
 * but a token needs to match only one binding. It passes if it admits nobody new.
 *
 * @param siblings the conditions of each binding that the principal has at the same issuer
 */
export function alternativeSlip(
  conditions: readonly Condition[],
  siblings: readonly (readonly Condition[])[],
): Slip | null {
  if (siblings.some((sibling) => includesAll(conditions, sibling))) return null;
  const omitted = siblings
    .flat()
    .find(({ claim }) => conditions.every((own) => own.claim !== claim));
  if (omitted === undefined) return null;
  const fault =
    `the principal has a binding that tests ${JSON.stringify(omitted.claim)}, and a token needs ` +
    'to match only one binding. To require several claims, put them all into one binding';
  return slip('claim', fault, 'wide');
}
