/** The access view: principals, the roles that they have, and the certificates of the nodes. */
import { formatCount } from '../format.js';
import { type Column, type Listed, Listing, type Page, usePage } from '../listing.js';
import { html } from '../markup.js';
import type { Caller } from '../node.js';
import { PrefixText, UserText } from '../parts.js';
import { coverageOf } from '../shards/scope.js';
import type { ViewProps } from '../view.js';
import { Certificates } from './certificates.js';
import { Expiry } from './expiry.js';

interface Token {
  readonly token_id: string;
  /** Unix time in ms; null for never. */
  readonly expires_at: number | null;
}

interface Principal {
  readonly principal: string;
  readonly tenant: string | null;
  readonly roles: readonly string[];
  readonly login: 'any' | 'token' | 'certificate';
  readonly tokens: readonly Token[];
  readonly usage: Readonly<Record<'leases' | 'waits' | 'sessions', number>>;
}

interface Principals extends Page {
  readonly principals: readonly Principal[];
  readonly missing_shards?: readonly string[];
}

interface Role {
  readonly role: string;
  readonly rules: Caller['rules'];
}

function tokenLine({ token_id: id, expires_at: unixMs }: Token) {
  const never = html`<span class="quiet">no expiry</span>`;
  const expiry = unixMs === null ? never : html`<${Expiry} unixMs=${unixMs} />`;
  return html`<div><span class="mono">${id}</span> ${expiry}</div>`;
}

function ruleLine({ prefix, verbs }: Role['rules'][number]) {
  return html`<div>
    ${verbs.join(', ')} <span class="quiet">on</span> <${PrefixText} prefix=${prefix} />
  </div>`;
}

function usageColumn(label: string, name: keyof Principal['usage']): Column<Principal> {
  return { label, class: 'number', cell: ({ usage }) => formatCount(usage[name]) };
}

const PRINCIPALS: Listed<Principal> = {
  id: 'principals',
  title: 'Principals',
  verb: 'auth',
  columns: [
    { label: 'Principal', cell: ({ principal }) => html`<${UserText} text=${principal} />` },
    { label: 'Tenant', cell: ({ tenant }) => tenant && html`<${UserText} text=${tenant} />` },
    {
      label: 'Roles',
      cell: ({ roles }) => roles.length > 0 && html`<${UserText} text=${roles.join(', ')} />`,
    },
    { label: 'Login', cell: ({ login }) => (login === 'any' ? login : `${login} only`) },
    { label: 'Tokens', class: 'whole', cell: ({ tokens }) => tokens.map(tokenLine) },
    usageColumn('Leases', 'leases'),
    usageColumn('Waits', 'waits'),
    usageColumn('Sessions', 'sessions'),
  ],
  empty: html`There are no principals. Add one with <code>holdfast auth principal add</code>.`,
};

const ROLES: Listed<Role> = {
  id: 'roles',
  title: 'Roles',
  verb: 'auth',
  columns: [
    { label: 'Role', cell: ({ role }) => html`<${UserText} text=${role} />` },
    { label: 'Verbs', class: 'whole', cell: ({ rules }) => rules.map(ruleLine) },
  ],
  empty: 'There are no roles on this page.',
};

export function Access(shown: ViewProps) {
  const { scope } = shown;
  const shard = scope.isAll ? null : scope.shard;
  const principals = usePage<Principals>(shown, PRINCIPALS, 'v1/auth/principals', shard);
  const covers = coverageOf(scope, principals.value?.missing_shards);
  const roles = usePage<Page & { roles: Role[] }>(shown, ROLES, 'v1/auth/roles');
  const off = html`<p class="notice info" id="auth-off">
    Authentication is off. Every caller is the principal <code>anonymous</code>, and has every verb.
  </p>`;
  return html`${!shown.caller.auth_enabled && off}
    <${Certificates} ...${shown} />
    <${Listing} ...${shown} listed=${PRINCIPALS} polled=${principals} covers=${covers}
      rows=${principals.value?.principals} />
    <${Listing} ...${shown} listed=${ROLES} polled=${roles} rows=${roles.value?.roles} />`;
}
