/** Names a holder or waiter in the same words in errors, explanations and the CLI. */
import { printableJson } from './shell-quote.js';

export interface ClaimantNames {
  readonly metadata?: string | null | undefined;
  readonly client?: string | undefined;
  readonly principal_name?: string | null | undefined;
}

/** For a sentence: `"report 7" on "billing-1 pid 7" (principal worker)`. '' if nothing is known. */
export function describeClaimant(names: ClaimantNames): string {
  return join(names, printableJson);
}

/** The same without quotes, for a column of its own. */
export function callerText(names: ClaimantNames): string {
  return join(names, String);
}

function join(names: ClaimantNames, quote: (text: string) => string): string {
  const { metadata, client, principal_name: name } = names;
  // The metadata of `holdfast lock` begins with the name of its process.
  const texts = client && metadata?.startsWith(`${client}:`) ? [metadata] : [metadata, client];
  const quoted = texts.flatMap((text) => (text ? quote(text) : [])).join(' on ');
  if (!name) return quoted;
  return quoted === '' ? `principal ${name}` : `${quoted} (principal ${name})`;
}
