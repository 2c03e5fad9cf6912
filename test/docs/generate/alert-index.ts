/** The runbooks' index of the alerts, from the rules that Prometheus loads. */
import { parse } from 'yaml';
import { readPage } from '../markdown.js';
import { table } from './markdown-table.js';

const RUNBOOKS = 'docs/operations/runbooks.md';

interface Rule {
  readonly alert?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly runbook: string };
}

/** Throws if an alert names no section of the runbooks. */
export function alertIndex(): string {
  const headings = [...readPage(RUNBOOKS).matchAll(/^## (.+)$/gm)].map(([, title = '']) => title);
  const anchorOf = (title: string) => title.toLowerCase().replaceAll(',', '').replaceAll(' ', '-');
  const { groups } = parse(readPage('docs/monitoring/alerts.yml')) as {
    groups: { rules: Rule[] }[];
  };
  const alerts = groups.flatMap(({ rules }) => rules).filter(({ alert }) => alert !== undefined);
  const rows = alerts.map(({ alert = '', labels, annotations: { runbook } }) => {
    const title = headings.find((each) => runbook === `${RUNBOOKS}#${anchorOf(each)}`);
    if (title === undefined) throw new Error(`${alert} names no runbook, but ${runbook}`);
    return [alert, labels.severity, `[${title}](#${anchorOf(title)})`];
  });
  return table(['alert', 'severity', 'runbook'], rows.sort());
}
