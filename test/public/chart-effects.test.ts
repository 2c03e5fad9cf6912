/** Every value of the chart still changes each of the objects that it changed before. */
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { parse } from 'yaml';
import { readPage } from '../docs/markdown.js';
import { render, SWITCHES } from '../integration/deploy/helm.js';
import { leavesOf } from './chart.js';
import { matchRecord } from './record.js';

/** For each value, a setting other than its default. */
const CHANGES = [
  ...['image=c/d:2', 'imagePullSecrets[0].name=a', 'nodes=3', 'spreadOverZones=false'],
  ...['resources.requests.cpu=2', 'resources.limits.memory=3Gi', 'tls.secretName=a'],
  ...['storage.size=1Ti', 'storage.className=a', 'nodeSelector.a=b', 'tolerations[0].key=a'],
  ...['priorityClassName=a', 'podAnnotations.a=b', 'config.log-level=debug', 'secrets[0]=a'],
  ...['env[0].name=A', 'disruptionBudget.enabled=false', 'networkPolicy.enabled=false'],
  ...['backup.schedule=@daily', 'backup.keep=7', 'backup.storage.size=1Ti'],
  ...['backup.storage.className=a', 'podMonitor.labels.a=b', 'alerts.labels.a=b'],
  'omitIds=true',
  ...['trial=true', 'toolResources.limits.memory=1Gi', 'whenUnsatisfiable=DoNotSchedule'],
  ...['serviceAccountName=a', 'labels.a=b', 'service.type=NodePort', 'service.annotations.a=b'],
  ...['runAsUser', 'runAsGroup', 'fsGroup'].map((id) => `podSecurityContext.${id}=7`),
  'affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].weight=1',
  'tls.nodeSecretPrefix=a',
  ...SWITCHES.map((value) => value.replace('true', 'false')),
];

const values = leavesOf(parse(readPage('docs/deploy/chart/values.yaml')));
const usual = render(...SWITCHES);
const effects = CHANGES.flatMap((change) => {
  const changed = render(...SWITCHES, change);
  return Object.keys(usual)
    .filter((object) => !isDeepStrictEqual(changed[object], usual[object]))
    .map((object) => `${change} changes ${object}`);
});

t.strictSame(render(...SWITCHES), usual, 'the same values give the same objects');
t.strictSame(
  values.filter((value) => !effects.some((effect) => effect.startsWith(value))),
  ['resizeTo'],
  'every value has an effect: give a new one a setting in CHANGES',
);
// Only the check against an installed cluster reads this value. The group `containers` runs it.
t.match(readPage('docs/deploy/chart/templates/_checks.tpl'), '(int .Values.resizeTo)');
matchRecord(t, 'chart-effects', effects, 'every recorded effect still exists');
