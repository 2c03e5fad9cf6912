/** Renders the metrics reference from a sample of everything that the product exports. */
import { metricsText } from '../../unit/observe/metrics-text.js';
import { table } from './markdown-table.js';

function labelsOf(text: string, metric: string): string {
  const labels = new Set<string>();
  const series = new RegExp(`^${metric}(?:_bucket)?\\{(.*?)\\}`, 'gm');
  for (const [, inside = ''] of text.matchAll(series)) {
    for (const [, label = ''] of inside.matchAll(/(\w+)="/g)) labels.add(label);
  }
  labels.delete('le');
  return [...labels].map((label) => `\`${label}\``).join(' ');
}

export async function metricsPage(): Promise<string[]> {
  const text = await metricsText();
  const helps = new Map(
    [...text.matchAll(/^# HELP (\S+) (.*)$/gm)].map((match) => [match[1], match[2]]),
  );
  const rows = [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type = '']) => {
    return [`\`${name}\``, type, labelsOf(text, name), helps.get(name) ?? ''];
  });
  return [
    '# Metrics',
    'A node serves these at `/metrics`, except for the last six, which ' +
      '`holdfast audit send --metrics FILE` writes for a textfile collector. Names and labels ' +
      'are stable, and no label contains a lock name, a principal or an id. ' +
      'See [Monitoring](../operations/monitoring.md).',
    table(['metric', 'type', 'labels', 'meaning'], rows),
  ];
}
