/** Arranges the help: the heading of each top-level command, and the summary of each group. */

/** The top-level help opens with this. */
export const START_HERE = `Start here:
  holdfast dev                        # start a cluster on this machine
  holdfast lock NAME -- COMMAND       # run a command while holding a lock
  holdfast get NAME                   # see who holds a lock, and who waits
  holdfast status                     # see whether the cluster is healthy
  holdfast admin force-release NAME --token N --reason WHY  # free a stuck lock
`;

/** The top-level help ends with this. */
export const LAST_LINES = `
Every command has --help with examples.
Exit statuses: docs/reference/cli.md
The manual: docs/README.md`;

/** In the order of the help. A new top-level command needs its name here. */
export const HELP_GROUPS: Readonly<Record<string, readonly string[]>> = {
  Locks: ['lock', 'get', 'ls', 'explain', 'history', 'watch', 'elect', 'lease', 'session', 'guard'],
  Cluster: [
    'dev',
    'setup',
    'serve',
    'init',
    'config',
    'decide',
    'profile',
    'status',
    'top',
    'usage',
    'member',
    'shard',
    'transfer',
    'admin',
    'settings',
    'quota',
    'policy',
  ],
  Security: ['auth', 'certs', 'key', 'audit'],
  Recovery: ['backup', 'restore', 'verify', 'snapshot', 'repair', 'unsafe-recover', 'drill'],
  Help: ['completion', 'help'],
};

/** The heading under which a top-level command is listed. */
export function headingOf(name: string): string | undefined {
  return Object.keys(HELP_GROUPS).find((heading) => HELP_GROUPS[heading]?.includes(name));
}

/** The position of a top-level command in the help. */
export function rankOf(name: string): number {
  return Object.values(HELP_GROUPS).flat().indexOf(name);
}

/** For the words that only lead to subcommands. */
export const GROUP_SUMMARIES: Readonly<Record<string, string>> = {
  profile: 'store the endpoints and credentials of a cluster under a name',
  config: 'read a node’s configuration file from a script',
  decide: 'answer a script’s question from a status or a log on standard input',
  shard: 'spread the locks over several clusters',
  auth: 'manage authentication: principals, their tokens and their roles',
  'auth principal': 'manage principals, the identities of callers',
  'auth role': 'manage roles, which grant verbs on prefixes of lock names',
  'auth token': 'manage bearer tokens',
  'auth issuer': 'manage the issuers whose JSON Web Tokens workloads log in with',
  quota: 'manage rate limits and quotas',
  policy: 'manage the limits on acquires under a prefix',
  lease: 'change the mode of a lease',
  settings: 'read and change the replicated settings',
  member: 'list and change the members of the cluster',
  session: 'manage sessions, which let many leases share one keep-alive',
  admin: 'list sessions and waits, force a release, disable locks, shorten a grace period',
  key: 'create and identify master keys for encryption at rest',
  certs: 'create a certificate authority, and certificates for nodes and clients',
  guard: 'manage guards, which check fencing tokens at a resource',
};
