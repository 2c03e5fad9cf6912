/**
 * The sentences of an explanation that say which operator disabled a lock or ended a lease, and
 * why.
 */

import { commandName } from '../../schema/commands.js';
import type { Json } from '../event-json.js';
import { countAt } from '../lock-json.js';
import { textOrBytes } from '../row-json.js';
import { holdfastCommand, printableJson } from '../shell-quote.js';

/** Rows [revision, command, actor, asked_by|nil, reason|nil] as JSON. */
export function attributionJson(rows: readonly unknown[] | null): Json[] {
  return (rows ?? []).map((row) => {
    const fields: readonly unknown[] = Array.isArray(row) ? row : [];
    return {
      revision: countAt(fields, 0),
      command: commandName(fields[1]),
      principal: countAt(fields, 2),
      ...textOrBytes('asked_by', fields[3]),
      ...textOrBytes('reason', fields[4]),
    };
  });
}

/** Describes the locks that a rule disables. */
export function ruledBy(rule: Json): string {
  if (rule['is_prefix'] !== true) return 'this lock';
  return rule['name'] === '' ? 'every lock' : `every lock under ${printableJson(rule['name'])}`;
}

/** `ago`: the formatted age of the rule. */
export function ruleSentence(rule: Json, ago: string): string {
  const { asked_by: who, principal, reason } = rule;
  const made = `disabled with revision ${rule['revision']}, ${ago} ago`;
  return `${ruledBy(rule)} was ${made}, by ${who} (principal ${principal}): ${reason}.`;
}

/** A phrase with the command that removes the rule. */
export function enableCommand(rule: Json): string {
  const name = String(rule['name']);
  const command =
    rule['is_prefix'] === true
      ? holdfastCommand('admin enable', null, { prefix: name })
      : holdfastCommand('admin enable', name);
  return `${ruledBy(rule)} is enabled again (${command})`;
}

function lookUp(revision: unknown): string {
  return `holdfast audit --from ${revision} --count 1`;
}

/** For a request that was rejected with DISABLED by a rule that has since been removed. */
export function oldRuleSentence(revision: unknown): string {
  return `the rule of revision ${revision} has been removed: ${lookUp(revision)}.`;
}

/** Says who force-released the lease at `revision`, and why. `which` describes the lease. */
export function forcedSentence(
  which: string,
  revision: unknown,
  attributions: readonly Json[],
): string {
  const attribution = attributions.find((each) => each['revision'] === revision);
  const ended = `${which} was ended by force with revision ${revision}`;
  if (attribution === undefined) return `${ended}; who asked, and why: ${lookUp(revision)}.`;
  const { asked_by: who, principal, command, reason } = attribution;
  return `${ended}, by ${who} (principal ${principal}, ${command}): ${reason}.`;
}
