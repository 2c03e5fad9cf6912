/**
 * The fallback for nodes of earlier releases, which send no reason. This is the only file that may
 * decide by the wording of a node's message. The patterns describe released text, so they never
 * follow a rewording. The dashboard loads this file too, so it imports only types.
 */
import type { ErrorReason } from '../schema/reasons.js';

const REASONS: readonly (readonly [RegExp, ErrorReason])[] = [
  [/^\w+ is \d+; by policy /, 'policy'],
  [/^\w+ (is [^\s"]+|has \d+ bytes); it must /, 'out_of_range'],
  [/^node [\d, ]+ is not connected by TLS/, 'member_without_tls'],
  [/^[\w ]+ needs feature level /, 'feature_level'],
  [/^the principal \S+ lacks the verb /, 'missing_verb'],
  [/^this node accepts only TLS/, 'tls_required'],
  [/^this node admits nobody /, 'awaiting_auth'],
  [/^the token was refused: /, 'token_refused'],
];

/** Any reason but `absent`, which depends on the command. */
export function reasonByMessage(message: string): ErrorReason | undefined {
  return REASONS.find(([pattern]) => pattern.test(message))?.[1];
}

const ABSENT: Readonly<Record<string, RegExp>> = {
  principal_remove: /^there is no /,
  token_revoke: /^no token has /,
  role_remove: /^there is no /,
  role_revoke: /^there is no |has no rule for |^the rule has /,
  issuer_remove: /^there is no /,
  binding_remove: / has no such binding$/,
};

/** Whether a BAD_REQUEST of `command` means `absent`. `verbs` are those of a role_revoke. */
export function isAbsentByMessage(
  message: string,
  command: string,
  verbs: readonly string[],
): boolean {
  if (!ABSENT[command]?.test(message)) return false;
  // A rule that lacks one of the verbs may still have another.
  const kept = /^the rule has (.*), but not /.exec(message)?.[1]?.split(', ') ?? [];
  return !kept.some((verb) => verbs.includes(verb));
}

const TOPICS: readonly (readonly [RegExp, string])[] = [
  [/^The first waiter /, 'obstacle'],
  [/^Token \d+ (replaced|was downgraded) /, 'replacement'],
  [/^(The last lease|The lease before the present one|One of its leases), /, 'forced'],
];

/** The topic of the sentence `at` of a lock's explanation; '' for one that nobody selects. */
export function topicByText(text: string, at: number): string {
  return at === 0 ? 'cause' : (TOPICS.find(([start]) => start.test(text))?.[1] ?? '');
}
