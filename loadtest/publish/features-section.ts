/** The section of the Benchmarks page with each feature through each interface. */
import { table } from '../../test/docs/generate/markdown-table.js';
import {
  FEATURES,
  type FeatureName,
  GUARDS,
  INTERFACES,
  type InterfaceName,
  manyCallersOf,
} from '../features/plan.js';
import { median } from './cells.js';
import type { Results, RunResult } from './results.js';

const TITLES: Readonly<Record<InterfaceName, string>> = {
  typescript: 'TypeScript',
  java: 'Java',
  go: 'Go',
  'go-sequences': 'Go with sequences',
  python: 'Python threads',
  asyncio: 'asyncio',
  http: 'HTTP',
  command: 'command',
};

/** Empty if the interface lacks the feature. */
function rate(
  run: RunResult,
  client: InterfaceName,
  feature: FeatureName,
  callers: number,
): string {
  const offered: readonly FeatureName[] = INTERFACES[client];
  if (!offered.includes(feature)) return '';
  return median(run, `empty.${client}.${callers}.${feature}.per_second`);
}

export function featuresSection({ runs }: Results): string[] {
  const run = runs.features;
  const clients = Object.keys(INTERFACES) as InterfaceName[];
  const guards: readonly FeatureName[] = GUARDS;
  const many = manyCallersOf('typescript');
  const rows = (Object.keys(FEATURES) as FeatureName[])
    .filter((feature) => !guards.includes(feature))
    .map((feature) => [
      FEATURES[feature].says,
      ...clients.map((client) => rate(run, client, feature, manyCallersOf(client))),
    ]);
  const alone = ['one caller, one lock', ...clients.map((client) => rate(run, client, 'lock', 1))];
  const writes = guards.map((guard) => [
    FEATURES[guard].says,
    ...[1, many].map((callers) => rate(run, 'typescript', guard, callers)),
  ]);
  return [
    '## Features',
    `This table shows what a feature costs beside a plain lock. It counts **uses a second**, and one
use of a lock is two operations. The command had ${manyCallersOf('command')} callers, and every
other interface had ${many}. Compare within a column, because the method differs from that above:
all rounds ran on the same nodes, names had random lengths, and HTTP was called with \`node:http\`.
A cell is empty if that case was not measured.`,
    table(['feature', ...clients.map((client) => TITLES[client])], [alone, ...rows]),
    'A guarded write also waits for its store. These writes came from TypeScript.',
    table(['uses a second', '1 caller', `${many} callers`], writes),
  ];
}
