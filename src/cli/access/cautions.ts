/** What an operator should know of the principals when changing authentication or a quota. */
import type { Client, QuotaTarget } from '../../client/index.js';
import { ANONYMOUS, VERB_ROWS } from '../../schema/verbs.js';
import { collect, type Deadline } from './access-command.js';

/** A line for each principal that is no administrator but has privileged verbs, such as force. */
export async function describePrivileged(client: Client, deadline: Deadline): Promise<string[]> {
  const roles = await collect(client.auth.roles(deadline));
  const verbsOf = new Map(roles.map(({ name, rules }) => [name, rules.flatMap((it) => it.verbs)]));
  return (await collect(client.auth.principals(deadline))).flatMap((principal) => {
    const verbs = new Set(principal.roles.flatMap((role) => verbsOf.get(role) ?? []));
    const privileged = [...verbs].filter((verb) => VERB_ROWS[verb]?.isPrivileged === true);
    if (privileged.length === 0 || verbs.has('auth')) return [];
    return `principal ${principal.name} has the privileged verbs ${privileged.sort().join(', ')}`;
  });
}

/** True if no principal falls under this quota. False if the caller may not list principals. */
export async function appliesToNobody(
  client: Client,
  { scope, subject }: QuotaTarget,
  deadline: Deadline,
): Promise<boolean> {
  const isNamed = scope === 'tenant' || (scope === 'principal' && subject !== ANONYMOUS);
  if (!isNamed || subject === '*') return false;
  // Asking without the verb would be audited as a refused attempt.
  const { isAuthEnabled, rules } = await client.auth.whoAmI(deadline);
  if (isAuthEnabled && !rules.some(({ verbs }) => verbs.includes('auth'))) return false;
  for await (const { name, tenant } of client.auth.principals(deadline)) {
    if ((scope === 'tenant' ? tenant : name) === subject) return false;
  }
  return true;
}
