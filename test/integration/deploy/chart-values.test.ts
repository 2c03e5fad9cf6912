/** The values that fit the chart to a laptop or to a company's cluster. */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import { projectRoot } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { CHART, helm, objectsOf, podsOf, render, SWITCHES } from './helm.js';

const NAME = 'app.kubernetes.io/name';
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const COMPANY = codeBlocks(readPage('docs/operations/kubernetes.md')).find(({ text }) =>
  text.includes('serviceAccountName'),
)!.text;
const usual = render(...SWITCHES);

function releasedChart(t: Test): string {
  const directory = t.testdir({});
  const words = ['archive', `${LAST_RELEASE_COMMIT}:docs/deploy/chart`];
  const input = execFileSync('git', words, { cwd: projectRoot });
  execFileSync('tar', ['xf', '-', '-C', directory], { input });
  return directory;
}

t.test("the manual's values for a company reach every pod and object", async (t) => {
  const apart = `affinity.podAntiAffinity.${REQUIRED}[0].topologyKey=rack`;
  const objects = render(...SWITCHES, COMPANY, apart, 'podAnnotations.a=b', 'tolerations[0].key=a');
  const [node, ...tools] = podsOf(objects);
  for (const pod of [node, ...tools]) {
    const { metadata, spec } = pod;
    const name = pod === node ? 'holdfast' : 'holdfast-tools';
    t.strictSame(metadata.labels, { [NAME]: name, team: 'payments' });
    t.strictSame([metadata.annotations, spec.tolerations], [{ a: 'b' }, [{ key: 'a' }]]);
    t.strictSame([spec.serviceAccountName, spec.automountServiceAccountToken], ['locks', false]);
    t.match(JSON.stringify(spec.affinity.nodeAffinity), '"system"');
    const kept = ['fsGroupChangePolicy', 'runAsNonRoot', 'seccompProfile'];
    t.strictSame(Object.keys(spec.securityContext), kept, 'OpenShift assigns the ids');
  }
  const keys = node.spec.affinity.podAntiAffinity[REQUIRED].map(
    ({ topologyKey }: { topologyKey: string }) => topologyKey,
  );
  t.strictSame(keys, ['kubernetes.io/hostname', 'rack']);
  t.notOk(tools.some(({ spec }) => spec.affinity.podAntiAffinity));
  const recommended = ['instance', 'managed-by', 'name', 'version'];
  const wanted = [...recommended.map((key) => `app.kubernetes.io/${key}`), 'helm.sh/chart', 'team'];
  for (const [name, { metadata }] of Object.entries(objects)) {
    t.strictSame(Object.keys(metadata.labels), wanted, name);
  }
});

t.test('no value changes a selector, or a field that Kubernetes keeps fixed', async (t) => {
  const fixed = (objects: typeof usual) =>
    Object.entries(objects).map(([name, { spec = {} }]) => {
      const { selector, podSelector, volumeClaimTemplates, serviceName, clusterIP } = spec;
      return [name, selector, podSelector, volumeClaimTemplates, serviceName, clusterIP];
    });
  const released = objectsOf(helm('template', SWITCHES, releasedChart(t)));
  const changed = render(...SWITCHES, COMPANY, 'trial=true', 'service.type=NodePort');
  t.strictSame(fixed(changed).sort(), fixed(released).sort());
});

t.test("with the release's values in place of its own, the chart has its defaults", async (t) => {
  const released = releasedChart(t);
  const values = fs.readFileSync(path.join(released, 'values.yaml'));
  fs.rmSync(path.join(released, 'templates'), { recursive: true });
  fs.cpSync(CHART, released, { recursive: true });
  fs.writeFileSync(path.join(released, 'values.yaml'), values);
  t.strictSame(objectsOf(helm('template', SWITCHES, released)), usual);
  const [node] = podsOf(
    objectsOf(
      helm('template', [...SWITCHES, 'podSecurityContext.fsGroupChangePolicy=Always'], released),
    ),
  );
  t.equal(node.spec.securityContext.fsGroup, 1000, 'another key does not remove the ids');
  t.notOk('type' in usual['Service/holdfast'].spec, 'a type that a user has patched in stays');
});

t.test('every pod names each resource that the nodes name', async (t) => {
  const named = (...values: string[]) =>
    podsOf(render(...SWITCHES, ...values)).map(({ spec }) => spec.containers[0].resources);
  for (const { requests, limits } of named('resources.limits.cpu=4')) {
    t.ok(requests.cpu && limits.cpu === 4 && limits.memory);
  }
  const own = { limits: { memory: '1Gi' } };
  t.strictSame(named('toolResources.limits.memory=1Gi').slice(1), [own, own, own, own]);
});

t.test('null removes a default id, as Helm users expect', async (t) => {
  for (const { spec } of podsOf(render(...SWITCHES, 'podSecurityContext.fsGroup=null'))) {
    t.strictSame([spec.securityContext.fsGroup, spec.securityContext.runAsUser], [undefined, 1000]);
  }
});

t.test('a large id stays a whole number', async (t) => {
  const { stdout } = helm('template', ['podSecurityContext:\n  runAsUser: 1000680000\n']);
  t.match(stdout, / runAsUser: 1000680000\n/);
});

t.test('a trial has three nodes that fit one machine, and nothing else changes', async (t) => {
  const [trial, three] = [render(...SWITCHES, 'trial=true'), render(...SWITCHES, 'nodes=3')];
  const { spec } = three['StatefulSet/holdfast'].spec.template;
  t.equal(spec.topologySpreadConstraints[0].whenUnsatisfiable, 'ScheduleAnyway');
  delete spec.affinity;
  delete spec.topologySpreadConstraints;
  spec.containers[0].resources.requests = { cpu: '100m', memory: '256Mi' };
  three['StatefulSet/holdfast'].metadata.annotations = { 'holdfast-trial': 'true' };
  t.strictSame(trial, three);
  const own = render('trial=true', 'resources.requests.memory=1Gi')['StatefulSet/holdfast'];
  const { requests } = own.spec.template.spec.containers[0].resources;
  t.strictSame(requests, { cpu: '100m', memory: '1Gi' }, 'but for the requests that you give');
  t.match(helm('template', ['trial=true', 'resizeTo=5']).stderr, 'A trial cannot be resized');
});

t.test('standard secrets give the nodes their files, and the other pods no key', async (t) => {
  const objects = render(...SWITCHES, 'tls.nodeSecretPrefix=n-', 'tls.secretName=n-1');
  t.strictSame(objects['ConfigMap/holdfast'], usual['ConfigMap/holdfast'], 'old pods share it');
  const [node, ...tools] = podsOf(objects);
  const files = node.spec.volumes[1].projected.sources.flatMap(
    ({ secret }: { secret: { name: string; items: { key: string; path: string }[] } }) =>
      secret.items.map((item) => `${secret.name}/${item.key} ${item.path}`),
  );
  const own = (n: number) => ['crt', 'key'].map((end) => `n-${n}/tls.${end} node-${n}.${end}`);
  t.strictSame(files, ['n-1/ca.crt ca.crt', ...[1, 2, 3, 4, 5].flatMap(own)]);
  const volumes = tools.flatMap(({ spec }) => spec.volumes ?? []);
  for (const { secret } of volumes.filter(({ name }) => name === 'tls')) {
    t.strictSame(secret.items, [{ key: 'ca.crt', path: 'ca.crt' }]);
  }
});

t.test('a parent chart can turn the chart on and off', async (t) => {
  const dependencies = [{ name: 'holdfast', version: '*', condition: 'holdfast.enabled' }];
  const chart = JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies });
  const parent = t.testdir({ 'Chart.yaml': chart });
  fs.cpSync(CHART, path.join(parent, 'charts/holdfast'), { recursive: true });
  const text = (isOn: boolean) =>
    helm('template', ['holdfast.image=a', 'global.a=b', `holdfast.enabled=${isOn}`], parent).stdout;
  t.match(text(true), 'kind: StatefulSet');
  t.equal(text(false).trim(), '');
  fs.writeFileSync(
    path.join(parent, 'values.yaml'),
    `holdfast:\n${`image: a\n${COMPANY}`.replace(/^/gm, '  ')}`,
  );
  const { stdout } = spawnSync(toolPath('helm'), ['template', parent], { encoding: 'utf8' });
  t.match(stdout, 'runAsNonRoot');
  t.notMatch(stdout, 'runAsUser', "the values for OpenShift work in the parent's file");
});

t.test("the node's own defaults are accepted, and mistakes are explained", async (t) => {
  t.strictSame(render(...SWITCHES, 'config:\n'), usual);
  t.match(helm('template', ['config.io-threads=auto']).stdout, 'value: "auto"');
  t.match(helm('template', ['image=']).stderr, 'image is required');
  t.match(helm('template', ['env[0].name=HOLDFAST_TLS_CERT']).stderr, 'the values under tls');
});

t.test('null removes a key that an earlier value has set', async (t) => {
  const maps = ['labels', 'nodeSelector', 'podAnnotations', 'service.annotations', 'alerts.labels'];
  const values = maps.flatMap((map) => [`${map}.old=a`, `${map}.old=null`]);
  t.strictSame(render(...SWITCHES, ...values), usual);
});
