/** Lists who could use a restored cluster once it is opened, for its operator to check. */
import { textBytes } from '../../collections/byte-text.js';
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import { restorePrincipalOf } from '../../core/locks/access/restore-mark.js';
import type { ConfigRecords } from '../../core/locks/shards/shared-config.js';
import { conditionsOf } from '../../schema/binding-claims.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { Config } from '../shards/config-changes.js';
import { readConfig } from '../shards/config-copy.js';
import type { ShardLink } from '../shards/link.js';
import { formatTable } from '../terminal/output.js';

function recordsOf<Kind extends keyof ConfigRecords>(
  config: Config,
  kind: Kind,
): [string, ConfigRecords[Kind]][] {
  return [...(config.get(kind) ?? [])] as [string, ConfigRecords[Kind]][];
}

function describeBinding(binding: ConfigRecords['binding']): string {
  const tests = conditionsOf(binding).map(
    ({ claim, value, byPrefix }) => `${claim || 'URI'} ${byPrefix ? 'begins with' : 'is'} ${value}`,
  );
  return `${binding.issuer || 'certificates'}, if ${tests.join(' and ')}`;
}

/** One line for each record. The principal `own` ends with the opening, so it is left out. */
function trustLines(config: Config, own: string): string[] {
  const [[, auth] = []] = recordsOf(config, 'auth');
  const rows = [
    auth?.isAuthEnabled
      ? ['anonymous', '', auth.anonymousRole ? `role ${auth.anonymousRole}` : 'refused']
      : ['anonymous', '', 'may do everything: authentication is off'],
    ...recordsOf(config, 'principal').map(([name, { roles, login = 'any' }]) => {
      return ['principal', name, `roles ${roles.join() || 'none'}; login ${login}`];
    }),
    ...recordsOf(config, 'token').map(([hash, { principal }]) => {
      return ['token', principal, hash.slice(0, TOKEN_ID_DIGITS)];
    }),
    ...recordsOf(config, 'binding').map(([, each]) => {
      return ['binding', each.principal, describeBinding(each)];
    }),
    ...recordsOf(config, 'issuer').map(([name, { issuer }]) => ['issuer', name, issuer]),
    ...recordsOf(config, 'role').flatMap(([name, { rules }]) =>
      rules.map(({ prefix, verbs }) => {
        return [
          'role',
          name,
          `${verbs.join()} on ${prefix ? `the prefix ${prefix}` : 'all names'}`,
        ];
      }),
    ),
  ];
  const others = rows.filter(([, name]) => name !== own);
  return formatTable(others.map((row) => row.map((cell) => decodeText(textBytes(cell)))));
}

export interface Trust {
  /** The administrator that the restore has added; null once it is removed. */
  readonly principal: string | null;
  readonly lines: readonly string[];
}

export async function readTrust(link: ShardLink): Promise<Trust> {
  const { config } = await readConfig(link);
  const own = restorePrincipalOf(link.clusterId);
  const principal = config.get('principal')?.has(own) ? own : null;
  return { principal, lines: trustLines(config, own) };
}
