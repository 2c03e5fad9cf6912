/** `holdfast admin open`: shows what a restored cluster would trust, and lets it serve. */
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { toggle } from '../../ops/terminal/flag-rows.js';
import { ATTRIBUTION_OPTIONS } from '../attribution.js';
import { TRUST_ESTIMATE } from '../grace-text.js';

export const openCommand: CommandSpec = {
  path: ['admin', 'open'],
  scope: 'one',
  summary: 'check what a restored cluster would trust, and let it serve',
  details:
    'A restored cluster admits only the token of its restore, and principals that were added ' +
    'since. This command lists the credentials of the backup, asks, and admits them. So first ' +
    'repeat each revocation since the backup. The token of the restore then ends.\n\n' +
    'The cluster grants nothing until the longest lease that it allows has ended. The ' +
    'command offers to shorten that wait to the longest lease in the backup, counted from the ' +
    'first start. It refuses while nodes or shards of the old cluster call. A restored shard is ' +
    'opened by `shard rejoin`.',
  arguments: [],
  options: [
    toggle('yes', 'admit the credentials without asking'),
    TRUST_ESTIMATE,
    ...ATTRIBUTION_OPTIONS,
    ...CLUSTER_OPTIONS,
  ],
  examples: [
    { args: 'admin open --auth-token-file restored/restore.token', description: 'at a terminal' },
    {
      args: 'admin open --auth-token-file restored/restore.token --yes --trust-estimate',
      description: 'in a script, if no client uses longer leases than the backup has',
    },
  ],
  run: async (input: CommandInput) => (await import('../restore/open.js')).open(input),
};
