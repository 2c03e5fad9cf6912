/** Runs Helm on the chart, without a cluster. */
import { spawnSync } from 'node:child_process';
import { parseAllDocuments } from 'yaml';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';

export const CHART = projectFile('docs/deploy/chart');
/** These turn on every optional object. */
export const SWITCHES = ['backup', 'canary', 'podMonitor', 'alerts'].map(
  (name) => `${name}.enabled=true`,
);

export function helm(command: string, values: readonly string[]) {
  const flags = ['image=a/b:1', ...values].map((value) => `--set=${value}`);
  const words = [command, CHART, '--namespace=locks', ...flags];
  return spawnSync(toolPath('helm'), words, { encoding: 'utf8' });
}

/** The generated objects, by `Kind/name`. */
export function render(...values: string[]) {
  const { status, stdout, stderr } = helm('template', values);
  if (status !== 0) throw new Error(stderr);
  const objects = parseAllDocuments(stdout).map((document) => document.toJS());
  return Object.fromEntries(objects.map((each) => [`${each.kind}/${each.metadata.name}`, each]));
}
