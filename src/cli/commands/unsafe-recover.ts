/**
 * `holdfast unsafe-recover`: after confirmation, creates a new cluster from the nodes that survive
 * the permanent loss of a majority.
 */

import type { Survey } from '../../ops/recovery/unsafe-recover.js';
import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, DIR, optional, repeated, toggle } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { demandClosed } from '../../ops/verify/closed-directory.js';
import { ENCRYPTION_FLAGS, readKeyFlags } from '../encryption-flags.js';
import {
  NEW_CLUSTER_OPTIONS,
  newClusterJson,
  newClusterLines,
  readNewCluster,
  warnOfLocalDefault,
} from '../new-cluster-options.js';

const CONSENT = 'i-know-that-acknowledged-operations-may-be-lost';

function surveyLines({ clusterId, survivors, taken, revision, missing }: Survey): string[] {
  const lines = [`cluster ${clusterId}: nodes ${missing.join(', ')} are missing`];
  for (const { directory, nodeId, term, index, committedIndex } of survivors) {
    const known = `known to be committed up to ${committedIndex}`;
    lines.push(`node ${nodeId}: log up to index ${index} of term ${term}, ${known} (${directory})`);
  }
  lines.push(
    `node ${taken.nodeId} has the most advanced log: its state at index ${taken.index}, revision ` +
      `${revision}, is taken`,
    'WARNING: whatever the missing nodes acknowledged behind that is lost: grants, releases, ' +
      'sessions. Nobody can say what it was. Every lease ends; holders must be told or fenced.',
    'WARNING: missing nodes that run again, and reach no new node, grant the same locks.',
  );
  return lines;
}

function surveyJson({ clusterId, survivors, taken, missing }: Survey): Record<string, unknown> {
  return {
    old_cluster_id: clusterId,
    taken_node_id: taken.nodeId,
    missing_node_ids: missing,
    survivors: survivors.map(({ directory, nodeId, term, index, committedIndex }) => {
      return { folder: directory, node_id: nodeId, term, index, committed_index: committedIndex };
    }),
  };
}

async function run(input: CommandInput): Promise<number> {
  const directories = input.list('folder');
  if (directories.length === 0) throw new OptionError('--folder', 'is required');
  const options = await readNewCluster(input);
  if (options.reason === '') throw new OptionError('--reason', 'is required');
  for (const directory of directories) await demandClosed(directory);
  const { recoverUnsafely } = await import('../../ops/recovery/unsafe-recover.js');
  const onSurvey = (survey: Survey): void => {
    for (const line of surveyLines(survey)) input.output.note(line);
    warnOfLocalDefault(input, survey.voters);
    if (!input.flag(CONSENT)) throw new OptionError(`--${CONSENT}`, 'is required: read the above');
  };
  const masterKeys = await readKeyFlags(input);
  const plan = {
    directories,
    ...options,
    onSurvey,
    masterKeys,
    onProgress: input.output.onProgress,
  };
  const { survey, cluster } = await recoverUnsafely(plan);
  input.output.result(
    { ...surveyJson(survey), ...newClusterJson(cluster, options) },
    newClusterLines(cluster, options),
  );
  return ExitCode.Ok;
}

export const unsafeRecoverCommand: CommandSpec = {
  path: ['unsafe-recover'],
  scope: 'local',
  summary: 'create a new cluster after the permanent loss of a majority',
  details:
    'UNSAFE: operations that the lost nodes acknowledged and the survivors lack are gone, and ' +
    'there is no way to find out what they were. Use this only if a majority of the data ' +
    'directories is lost permanently. If a majority survives, start those nodes instead, and ' +
    'nothing is lost. The command reads the data directories of the stopped survivors, picks the ' +
    'most up-to-date log, and treats its state as `restore` treats a backup: the new cluster has ' +
    'larger tokens and no leases or sessions, and waits for `admin open`. No old directory is ' +
    'changed. Without the confirmation flag it writes nothing and shows which state it would use.',
  arguments: [],
  options: [
    repeated('folder', DIR, 'the data directory of a stopped survivor; repeat for each'),
    ...NEW_CLUSTER_OPTIONS,
    ...ENCRYPTION_FLAGS,
    optional('reason', anyText('TEXT'), 'the reason, recorded in the audit stream'),
    toggle(CONSENT, 'confirm that you accept the loss of data'),
  ],
  examples: [
    {
      args:
        'unsafe-recover --folder .holdfast/node-1 --folder .holdfast/node-2 --to recovered ' +
        '--reason "nodes 3, 4 and 5 burnt"',
      description: 'dry run: show which state would be used and what may be lost',
    },
    {
      args:
        'unsafe-recover --folder .holdfast/node-1 --folder .holdfast/node-2 --to recovered ' +
        `--reason "nodes 3, 4 and 5 burnt" --${CONSENT}`,
      description: 'create five new nodes from the data of nodes 1 and 2',
    },
  ],
  run,
};
