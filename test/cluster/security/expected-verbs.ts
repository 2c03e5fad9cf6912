/**
 * Who may run what, written from the manual and not from the schema. The matrix fails for a command
 * or route that is missing here, so a new one cannot go untested.
 */

/** `-` stands for what only nodes may write, and `link` for what only another shard may ask. */
const BY_VERB = {
  self: `hello ping members session_attach lookup unwatch abandon who_am_i session_close release
    cancel resign openapi downgrade session_leases shard_map shards session_watch cancel_many
    shard_sync_status relay batch cancel_sequences acknowledge`,
  lock: 'session_open session_renew session_take_over acquire renew upgrade campaign proclaim',
  read: 'get check explain election explain_request explain_lease',
  list: 'list search',
  watch: 'watch watch_lock watch_prefix observe',
  report: 'report_refusal',
  audit: 'audit explain_session history',
  force: 'force_release',
  disable: 'disable enable disabled_names',
  status: 'status settings_get scrub node_report health',
  metrics: 'metrics traffic',
  inventory: 'inventory sessions waits connections watches clients top usage',
  expire: 'expire_session shorten_grace',
  members: 'transfer member',
  scrub: 'scrub_now repair',
  settings: 'quota_set settings_set quotas policy_set policies',
  auth: `principal_set principal_remove token_add token_revoke role_grant role_revoke role_remove
    auth_enable auth_disable auth_status principals roles issuer_set issuer_remove issuers
    binding_set binding_remove bindings shard_config`,
  shards: 'shard_layout shard_give shard_copy shard_attach shard_status shard_rotate',
  probe: 'livez readyz',
  link: 'shard_exchange',
  '-': `keep_waits settings change_members restored note auth_init tokens_used sender shard_change
    shard_report`,
};

/** The verbs that are granted under a prefix. */
export const NAME_VERBS = ['lock', 'read', 'list', 'watch', 'report', 'audit', 'force', 'disable'];
/** The verbs that include another. */
export const INCLUDED_IN: Readonly<Record<string, readonly string[]>> = {
  read: ['lock', 'list', 'watch', 'audit', 'force', 'backup'],
  status: ['members', 'scrub', 'backup', 'settings', 'shards'],
};

/** @param name of a command, or the id of a route */
export function expectedVerb(name: string): string {
  const word = name.replaceAll('-', '_');
  const row = Object.entries(BY_VERB).find(([, names]) => names.split(/\s+/).includes(word));
  if (row === undefined) throw new Error(`${name} has no expected verb: add it`);
  return row[0];
}
