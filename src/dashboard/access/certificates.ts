/** When the certificate of each member expires. */
import type { Member } from '../health.js';
import { type Listed, Listing } from '../listing.js';
import { html } from '../markup.js';
import { coverageOf, withoutHealth } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { Expiry } from './expiry.js';

function validityOf({ certificate_expires: expires, certificate_expired: isExpired }: Member) {
  if (!expires) return null;
  const unixMs = Date.parse(expires);
  // The node knows more than the date: its CA may have expired, or this browser's clock be wrong.
  if (isExpired && unixMs > Date.now()) {
    return html`<span class="badge critical">it or its CA has expired</span>`;
  }
  return html`<${Expiry} unixMs=${unixMs} />`;
}

/** `shard` is set if the list has the members of several. */
const CERTIFICATES: Listed<Member & { readonly shard?: string }> = {
  id: 'certificates',
  title: 'Node certificates',
  verb: 'status',
  columns: [
    { label: 'Node', cell: ({ node_id: id, shard }) => `Node ${id}${shard ? ` of ${shard}` : ''}` },
    { label: 'TLS', cell: ({ tls, state }) => tls ?? (state === 'down' ? 'no answer' : 'unknown') },
    { label: 'Validity', class: 'double', cell: validityOf },
    {
      label: 'Expires',
      class: 'whole',
      cell: ({ certificate_expires: at }) => at && `${at.slice(0, 10)} ${at.slice(11, 16)} UTC`,
    },
  ],
  empty: 'No member that answers has a certificate, so their traffic is not encrypted.',
  footnote: 'A CA that expires soon is reported as a warning at the top of the page.',
};

export function Certificates(shown: ViewProps) {
  const { scope, health } = shown;
  const ofAll = scope.states.flatMap(
    ({ name, health: its }) => its?.members.map((each) => ({ ...each, shard: name })) ?? [],
  );
  const members = health ? (scope.isAll ? ofAll : health.members) : undefined;
  const covers = coverageOf(scope, withoutHealth(scope));
  const rows = members && (members.some((each) => each.certificate_expires) ? members : []);
  return html`<${Listing} ...${shown} listed=${CERTIFICATES} rows=${rows} covers=${covers} />`;
}
