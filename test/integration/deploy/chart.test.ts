/** What the chart generates and refuses. The group `containers` runs it on Kubernetes. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import t from 'tap';
import { parse } from 'yaml';
import { SERVE_FLAGS } from '../../../src/cli/serve/flags.js';
import { SettingNumber } from '../../../src/schema/settings.js';
import { SHUTDOWN_MS_MAX } from '../../../src/server/main.js';
import { impairmentOf, quorumsOf } from '../../../src/views/tolerance.js';
import { readPage } from '../../docs/markdown.js';
import { CHART, helm, render, SWITCHES } from './helm.js';

t.test('the chart passes helm lint', async (t) => {
  t.equal(helm('lint', SWITCHES).status, 0);
});

t.test('a wrong value is refused by its name', async (t) => {
  const wrong = [
    ...['image=', 'image=a b', 'nodes=4', 'replicas=3', 'storage.size=ten', 'tls.secretName='],
    ...['resources.limits.memory=256Mi', 'resources.limits.memory=2G', 'backup.keep=0'],
    ...['config.bootstrap=true', 'config.peers=a', 'config.log-levle=debug', 'backup.enable=true'],
    ...['config.log-level=loud', 'config.election-timeout-ms=soon', 'config.http=off'],
    ...['config.client=0.0.0.0:9000', 'config.http-name=5', 'config.redact-names=maybe'],
    ...['backup.schedule=hourly', 'spreadOverZones=no', 'env[0].name=HOLDFAST_BOOTSTRAP'],
    ...['config.settings.leaseTtlMsDefalt=1s', 'whenUnsatisfiable=Never', 'service.type=Open'],
    ...['podSecurityContext.runAsUser=0', 'podSecurityContext.runAsUsr=5', 'labels.team=a b'],
    ...['affinity.nodeAfinity=b', 'toolResources.limit=1Gi', 'tls.nodeSecretPrefix=A'],
    ...['labels.app\\.kubernetes\\.io/name=a', 'labels.controller-revision-hash=a', 'trial=1'],
    ...['resources.limits.memroy=4Gi', 'resources.requests.cpu=abc', 'storage.className=Fast_SSD'],
  ];
  for (const value of wrong) {
    const { status, stderr } = helm('template', [value]);
    const name = /([\w-]+)=/.exec(value)?.[1] ?? '';
    t.ok(status === 1 && stderr.includes(name), `${value}: ${stderr}`);
  }
});

t.test('every flag of a node is either set by the chart or allowed in config', async (t) => {
  const { config } = JSON.parse(readPage('docs/deploy/chart/values.schema.json')).properties;
  const checks = readPage('docs/deploy/chart/templates/_checks.tpl');
  const owned = /variables := list (.*) }}/.exec(checks)![1]!.match(/\w+/g)!;
  const allowed = Object.keys(config.properties).map((key) => key.replace(/^settings$/, 'setting'));
  t.strictSame(
    [...allowed, ...owned.map((name) => name.toLowerCase().replaceAll('_', '-'))].sort(),
    SERVE_FLAGS.map(({ name }) => name).sort(),
  );
});

t.test('a setting may have every spelling that a node accepts', async (t) => {
  const names = Object.keys(SettingNumber).flatMap((name) => [
    name,
    name.toLowerCase(),
    name.replace(/[A-Z]/g, '-$&').toLowerCase(),
    name.replace(/[A-Z]/g, '_$&').toUpperCase(),
    name.replace(/[A-Z]/g, '\\.$&'),
  ]);
  const values = names.map((name) => `config.settings.${name}=1`);
  const { status, stderr } = helm('template', values);
  t.equal(status, 0, stderr);
  t.equal(helm('template', ['config.settings.misspelt=null']).status, 0, 'null unsets a mistake');
});

t.test('the values reach the node, and the pods that run its commands', async (t) => {
  const objects = render(
    ...SWITCHES,
    ...['resources.limits.memory=1.5Gi', 'config.http-name=locks.example', 'secrets={key}'],
    ...['config.settings.leaseTtlMsDefault=10s', 'tls.secretName=mine', 'nodeSelector.pool=a'],
    ...['config.settings.freeResultsMax=2000000', 'config.encryption-key-command=echo $(cat key)'],
    ...['config.redact-names=false', 'config.log-level=null', 'config.settings.idleLocksMax=null'],
  );
  const config = parse(objects['ConfigMap/holdfast'].data['holdfast.yaml']);
  t.equal(config.peers[5], 'holdfast-4.holdfast-peer.locks.svc');
  t.strictSame(objects['ConfigMap/holdfast'], render()['ConfigMap/holdfast'], 'old pods share it');
  const node = objects['StatefulSet/holdfast'].spec.template;
  const tools = [
    objects['CronJob/holdfast-backup'].spec.jobTemplate.spec.template,
    parse(objects['ConfigMap/holdfast-tools'].data.pod),
  ];
  for (const { spec } of [node, ...tools]) {
    t.strictSame(spec.containers[0].env.slice(-4), [
      { name: 'HOLDFAST_ENCRYPTION_KEY_COMMAND', value: 'echo $$(cat key)' },
      {
        name: 'HOLDFAST_HTTP_NAME',
        value: 'holdfast.locks.svc,holdfast.locks.svc.cluster.local,locks.example',
      },
      { name: 'HOLDFAST_REDACT_NAMES', value: 'false' },
      { name: 'HOLDFAST_SETTING', value: 'freeResultsMax=2000000,leaseTtlMsDefault=10s' },
    ]);
    t.strictSame(spec.nodeSelector, { pool: 'a' });
    t.match(JSON.stringify(spec), /\/etc\/holdfast-secrets\/key".*"mine".*"secretName":"key"/);
  }
  const [, admitted] = objects['NetworkPolicy/holdfast'].spec.ingress[0].from;
  const others = [
    objects['CronJob/holdfast-canary'].spec.jobTemplate.spec.template,
    objects['Job/holdfast-upgrade-check'].spec.template,
  ];
  for (const { metadata, spec } of [...tools, ...others]) {
    t.strictSame(metadata.labels, admitted.podSelector.matchLabels, 'it may reach the nodes');
    const whole = (spec.volumes ?? []).filter(
      ({ secret }: { secret?: { secretName: string; items?: unknown } }) =>
        secret?.secretName === 'mine' && secret.items === undefined,
    );
    t.strictSame(whole, [], 'it has no key of a node');
  }
  const rules = parse(readPage('docs/monitoring/alerts.yml'));
  t.strictSame(objects['PrometheusRule/holdfast'].spec, rules);
});

t.test('a pod has time to stop, and nothing creates a cluster', async (t) => {
  const objects = render(...SWITCHES);
  const pod = objects['StatefulSet/holdfast'].spec.template.spec;
  const [, pauseS] = pod.containers[0].lifecycle.preStop.exec.command;
  t.ok(Number(pauseS) + SHUTDOWN_MS_MAX / 1_000 < pod.terminationGracePeriodSeconds);
  t.notMatch(
    JSON.stringify({ ...objects, 'PrometheusRule/holdfast': null }),
    /\binit\b|bootstrap/i,
  );
});

/**
 * Runs the check before an upgrade, on a virtual clock.
 *
 * @param answers JavaScript for a text with a letter for each pod at the second `s`: ready, not
 *   ready, absent, silent, cut off from holdfast-1, or failing in DNS. With `F`, DNS fails for the
 *   cluster's own names too.
 * @param bodies what each pod answers, in place of what follows from the letters
 */
function check(nodes: number, answers: string, bodies: (object | null)[] = []): string {
  const world = `let ms = 0;
    const { quorumsOf } = await import('${import.meta.resolve('../../../src/views/tolerance.js')}');
    // The lowest pod that is ready leads.
    const verdict = (letters, at) => {
      const running = [...letters].flatMap((letter, each) => 'rc'.includes(letter)
        ? { nodeId: each + 1, counters: { link_2: Number(letter !== 'c') } } : []);
      const quorums = running[0]?.nodeId === +at + 1 ? quorumsOf(running, ${nodes}) : null;
      return { quorums, unreached_voters: letters[at] === 'c' ? [2] : undefined };
    };
    performance.now = () => ms;
    globalThis.setTimeout = (run, wait) => setImmediate(() => { ms += wait; run(); });
    globalThis.fetch = async (url) => {
      const s = ms / 1000, at = /holdfast-(\\d)/.exec(url)[1], letter = (${answers})[at] ?? 'a';
      const body = ${JSON.stringify(bodies)}[at];
      const json = () => body ?? verdict((${answers}), at);
      if ('rnc'.includes(letter)) return { ok: letter !== 'n', json };
      const dns = process.getBuiltinModule('node:dns').promises;
      dns.lookup = () => (letter === 'F' ? Promise.reject(new Error()) : Promise.resolve({}));
      if ('fF'.includes(letter)) throw { cause: { code: 'EAI_AGAIN' } };
      throw letter === 'a' ? { cause: { code: 'ENOTFOUND' } } : new Error('timeout');
    };
    process.on('exit', (code) => code || process.stderr.write('allowed after ' + ms / 1000));`;
  const script = world + fs.readFileSync(`${CHART}/files/upgrade-check.mjs`, 'utf8');
  const options = { env: { NODES: String(nodes) }, encoding: 'utf8', input: script } as const;
  return spawnSync(process.execPath, ['--input-type=module'], options).stderr;
}

t.test('an upgrade begins only if a pod may stop, or nothing serves', async (t) => {
  t.equal(check(5, '"rrrrr"'), 'allowed after 0');
  t.equal(check(5, '"rsrrr"'), 'allowed after 25');
  t.equal(check(3, '"rrr"'), 'allowed after 25');
  t.equal(check(3, '"nna"'), 'allowed after 25');
  t.equal(check(3, 's < 30 ? "rsr" : "rrr"'), 'allowed after 55', 'a DNS cache was stale');
  t.match(check(3, '"nrr"'), /^Nothing was changed.*holdfast-0 is not ready\./);
  t.match(check(3, '"rsr"'), /holdfast-1 is not reached\./);
  t.match(check(3, '"crr"'), /holdfast-0 cannot reach holdfast-1\./);
  t.equal(check(5, '"csccc"'), 'allowed after 25', 'a pod that is down counts once');
  t.match(check(3, '"sss"'), /holdfast-0 is not reached/, 'the check cannot see the pods');
  t.match(check(5, '"rnrra"'), /holdfast-1 is not ready, holdfast-4 is not ready\./);
  t.match(check(3, 's % 25 < 18 ? "rrr" : "rar"'), /^Nothing/, 'a rollout is under way');
  t.equal(check(3, '"fffff"'), 'allowed after 25', 'no pod exists, and DNS has no upstream');
  t.match(check(3, '"FFFFF"'), /holdfast-0 is not reached/, 'DNS is down');
  t.match(check(3, '"rrrrr"'), /More than 3 nodes/);
  t.match(check(5, '"rrr"'), /^Nothing/, 'two of the five do not exist');
});

t.test('the check goes by the verdict of the nodes', async (t) => {
  /** holdfast-0 leads, and the first `low` pods are low on space. */
  const reports = (voters: number, low: number) => {
    const nodes = Array.from({ length: voters }, (_, at) => {
      return { nodeId: at + 1, counters: { disk_low: Number(at < low) } };
    });
    return nodes.map((node, at) => {
      const quorums = at === 0 ? quorumsOf(nodes, voters, 2 * low > voters) : null;
      return { impairment: impairmentOf(node) ?? null, quorums };
    });
  };
  t.equal(check(3, '"rrr"', reports(3, 0)), 'allowed after 25');
  t.match(check(3, '"rrr"', reports(3, 1)), /^Nothing.*holdfast-0 reports disk_low/);
  t.equal(check(3, '"rrr"', reports(3, 3)), 'allowed after 25', 'nothing is granted anyway');
  t.equal(check(5, '"rrrrr"', reports(5, 1)), 'allowed after 25');
  t.match(check(5, '"rrrrr"', reports(5, 2)), /^Nothing/);
  t.match(check(5, '"rrrar"', reports(5, 1)), /^Nothing/);
  t.match(check(3, '"rrr"', [...reports(2, 0), { quorums: null }]), /no leader counts every pod/);
  t.match(check(3, '"rrr"', [{}]), /no leader counts/, 'an unknown verdict allows nothing');
  t.match(check(3, '"rrr"', [{ unreached_voters: [4, 5] }]), /More than 3 nodes/);
  t.equal(check(3, '"rrn"'), 'allowed after 25', 'a bad value has broken the highest pod');
  t.match(
    check(3, '"rrn"', [null, null, { impairment: 'disk_low' }]),
    /^Nothing/,
    'it would return, but low',
  );
  t.match(check(3, 's % 25 < 18 ? "rrr" : "rra"'), /^Nothing/, 'it is only restarting');
});
