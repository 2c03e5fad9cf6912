/** The guards of docs/deploy/kubernetes.sh, with a mock of kubectl. */
import t, { type Test } from 'tap';
import { WAITING_FOR_BOOTSTRAP } from '../../../src/server/bootstrap/waiting.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { projectFile } from '../../repo/paths.js';
import { EARLIER_COMMAND, REAL_DECISIONS, runScript, statusJson } from './script-shell.js';

/** Runs `exec` here, prints the file `pods` for `get pods`, and fails for the pod DEAD. */
const KUBECTL = `[ "$1" != -n ] || shift 2
case $1 in
  exec) echo "in $3" >&2; shift 4; exec "$@" ;;
  logs) [ "$2" != "$DEAD" ] ;;
  get) [ "$2" != pods ] || cat pods ;;
  *) echo "kubectl $*" ;;
esac`;
const HOLDFAST = `${REAL_DECISIONS}
[ "$*" != "status --json" ] || exec cat status
printf '%s|' "$HOLDFAST_AUTH_TOKEN" "$@"`;
const READY = 'r1,true,True,';

function run(t: Test, script: string, pods = [READY, READY, READY], status: object = {}) {
  const directory = t.testdir({
    pods: pods.map((state, at) => `holdfast-${at},${state}\n`).join(''),
    status: JSON.stringify(statusJson(status)),
    'root.token': 'root\n',
    'worker.token': 'worker\n',
  });
  const all = `set -eu; source ${projectFile('docs/deploy/kubernetes.sh')}; ${script}`;
  return runScript(directory, all, { kubectl: KUBECTL, holdfast: HOLDFAST });
}

t.test('holdfast takes the token from this machine, and passes text on unchanged', async (t) => {
  t.equal(run(t, 'holdfast get "a b"').stdout, 'root|get|a b|');
  for (const flag of ['--auth-token-file worker.token', '--auth-token-file=worker.token']) {
    t.equal(run(t, `holdfast lock ${flag} -- x --tls-ca y`).stdout, 'worker|lock|--|x|--tls-ca|y|');
  }
  t.equal(run(t, 'holdfast x --reason --key-file=a').stdout, 'root|x|--reason|--key-file=a|');
  t.equal(run(t, 'rm root.token; holdfast --version').stdout, '|--version|');
  t.match(run(t, 'holdfast backup --to here').stderr, 'does not have here');
});

t.test('holdfast runs in a pod that can answer', async (t) => {
  const podOf = (pods: string[], dead = '') =>
    run(t, `export DEAD=${dead}; holdfast status`, pods).stderr;
  t.equal(podOf(['r1,,,', 'r1,true,False,', READY]), 'in holdfast-2\n');
  t.equal(podOf([`${READY}2027-01-01T00:00:00Z`, READY, READY]), 'in holdfast-1\n');
  t.equal(podOf(['r1,true,False,', READY, READY], 'holdfast-1'), 'in holdfast-2\n');
  t.equal(podOf(['r1,false,False,', 'r1,true,False,', READY], 'holdfast-2'), 'in holdfast-1\n');
  t.equal(podOf(['r1,false,False,']), 'in holdfast-0\n');
});

t.test('a pod may stop only if a majority serves without it', async (t) => {
  const three = [READY, READY, READY];
  const mayStop = (pods: string[], status = {}) =>
    run(t, 'may_stop holdfast-2', pods, status).status === 0;
  t.ok(mayStop(three));
  t.notOk(mayStop([READY, `${READY}2027-01-01T00:00:00Z`, READY]), 'another is about to stop');
  t.ok(mayStop(three, { quorums: [[1, 2]], healthy: false }));
  t.notOk(mayStop(three, { quorums: [[1, 3]] }));
  t.notOk(mayStop(three, { quorums: undefined }), 'the answer is unknown');
});

t.test('without the command on this machine, nothing is held, stopped or deleted', async (t) => {
  const calls = [
    'roll_out',
    'may_stop holdfast-1',
    'start_again',
    'allow_joining',
    'admit_pod a b',
  ];
  for (const call of calls) {
    const { status, stdout, stderr } = run(t, `echo '${EARLIER_COMMAND}' > bin/holdfast; ${call}`);
    t.strictSame([status, stdout], [64, ''], call);
    t.match(stderr, 'needs the holdfast command');
  }
});

t.test('roll_out needs a healthy cluster, or a low disk and a pod that may stop', async (t) => {
  const mocks = `sleep() { SECONDS=$((SECONDS + 600)); }
    eval "real_$(declare -f in_namespace)"
    in_namespace() {
      case "$1 $2" in
        'get statefulset') echo 1,1,r2,3 ;;
        *) real_in_namespace "$@" ;;
      esac
    }
    evict_pod() { true; }
    echo() { builtin echo "$@"; [[ $* != replacing* ]] || exit; }`;
  const replaced = (status: object) =>
    run(t, `${mocks}; replace_outdated_pods`, undefined, status).stdout;
  const low = { healthy: false, nodes: [{ reachable: true, counters: { disk_low: 1 } }] };
  t.equal(replaced({}), 'replacing holdfast-2\n');
  t.equal(replaced({ ...low, quorums: [[1, 3]] }), 'replacing holdfast-1\n');
  t.notMatch(replaced({ ...low, quorums: [] }), 'replacing');
  t.match(
    replaced({ healthy: false, missing: [{ node_id: 1 }] }),
    'may not stop now: node 1 is missing',
  );
});

t.test('roll_out refuses a command that its hold would not cover', async (t) => {
  const commands = [
    'helm upgrade holdfast chart -n staging',
    'helm upgrade holdfast chart --namespace=staging',
    'helm upgrade holdfast chart --kube-context other',
    'helm upgrade holdfast chart --force-replace',
    'kubectl -nstaging rollout restart statefulset/holdfast',
    'kubectl replace -f kubernetes.yaml',
  ];
  for (const command of commands) {
    const { status, stdout } = run(t, `roll_out ${command}`);
    t.strictSame([status, stdout], [64, ''], command);
  }
  t.equal(run(t, 'HELM_KUBECONTEXT=other roll_out helm rollback holdfast 1').status, 64);
});

t.test('no volume is given up for a pod that could not join', async (t) => {
  t.match(run(t, 'allow_joining').stderr, 'These pods cannot join');
});

t.test('a pod is evicted, and is deleted only if evictions are forbidden', async (t) => {
  const evict = (answer: string) => {
    const mock = `kubectl() { [ "$1" = create ] || { echo "$3" >&2; return; }; ${answer}; }`;
    const { status, stderr } = run(t, `${mock}; evict_pod holdfast-1`);
    return [status, stderr];
  };
  t.strictSame(evict('grep -q Eviction'), [0, '']);
  t.strictSame(evict('echo "Error (TooManyRequests): the budget"; false'), [1, '']);
  t.strictSame(evict('echo "(Forbidden): admission webhook denied the request"; false'), [1, '']);
  const byRole = '(Forbidden): User "a" cannot create resource "pods/eviction"';
  t.strictSame(evict(`echo '${byRole}'; false`), [0, 'delete\n']);
});

t.test('init is refused if a zone has a majority that it need not have', async (t) => {
  /** Each letter is the zone of a machine, or `-` for none. The first three have the pods. */
  const init = (zones: string, rule = 'ScheduleAnyway', before = '') => {
    const labels = [...zones].map((zone, at) => `m${at},${zone.replace('-', '')}`).join(' ');
    const mock = `kubectl() {
      case $* in
        *whenUnsatisfiable*) echo ${rule} ;;
        *replicas*) echo 3 ;;
        *nodeName*) echo m0 m1 m2 ;;
        'get nodes'*) [ -n '${labels}' ] && printf '%s\\n' ${labels} ;;
        *) command kubectl "$@" ;;
      esac
    }`;
    const { stdout, stderr } = run(t, `${mock}; ${before} holdfast init`);
    const warning = stderr.includes('Warning') ? ', warned' : '';
    return `${stdout === '|init|' ? 'created' : 'refused'}${warning}`;
  };
  t.equal(init('abc'), 'created');
  t.equal(init('aabc'), 'refused, warned');
  t.equal(init('--abc'), 'refused, warned');
  t.equal(init('aab'), 'created, warned', 'two zones allow nothing better');
  t.equal(init('---'), 'created, warned');
  t.equal(init(''), 'refused', 'the machines cannot be listed');
  t.equal(init('aabc', 'ScheduleAnyway', 'ACCEPT_ZONES=yes'), 'created');
  t.equal(init('', 'DoNotSchedule'), 'created');
  t.equal(init('', ''), 'created');
  t.equal(init('aabc', 'DoNotSchedule', 'check_zones;'), 'refused, warned', 'after a resize');
});

t.test('a claim counts as unused only on evidence', async (t) => {
  const unused = (answer: string) => {
    const claims = 'data-holdfast-0,v data-holdfast-1, holdfast-backups,w';
    const mocks = `in_namespace() { printf '%s\\n' ${claims}; }; 
      readiness_of() { echo '${answer}'; }`;
    const { status, stdout } = run(t, `${mocks}; unused_claims`);
    return status === 0 ? stdout : 'refused';
  };
  const body = (reason: string) => JSON.stringify({ ready: false, reason });
  t.equal(unused(body(WAITING_FOR_BOOTSTRAP)), 'data-holdfast-0\ndata-holdfast-1\n');
  for (const answer of ['', body('no leader is known')]) t.equal(unused(answer), 'refused');
});

t.test('a new start deletes claims only where it has checked them', async (t) => {
  const { text } = codeBlocks(readPage('docs/operations/kubernetes.md')).find((each) =>
    /start_again|unused_claims/.test(each.text),
  )!;
  const start = (set: string, before = '') =>
    run(
      t,
      `export KUBE_NAMESPACE=staging ${before}; unused_claims() { echo data-holdfast-0; }
      helm() { echo helm "$@"; }
      kubectl() { [ "$3" = get ] && echo ${set} || echo kubectl "$@"; }; ${text}`,
    ).stdout;
  const uninstall = 'helm uninstall holdfast -n staging --ignore-not-found\n';
  t.equal(start(''), `${uninstall}kubectl -n staging delete pvc data-holdfast-0 --timeout=5m\n`);
  t.equal(start('statefulset/holdfast'), uninstall, 'the release has another name');
  t.equal(start('', 'HELM_KUBECONTEXT=other'), '');
});

t.test('no procedure checks in one namespace and acts in another', async (t) => {
  const functions = /\b(may_stop|hold_rollout|allow_joining|detach_pods|admit_pod)\b| delete /;
  for (const page of ['containers', 'kubernetes', 'upgrading']) {
    for (const { text } of codeBlocks(readPage(`docs/operations/${page}.md`))) {
      // roll_out refuses another namespace.
      if (functions.test(text)) t.notMatch(text.replace(/roll_out .*/g, ''), '-n holdfast', page);
    }
  }
});

t.test('admit_pod takes the last request of a log', async (t) => {
  const flags = `3 --disk ${'ab'.repeat(16)} --peer a:1 --client a:2`;
  const notice = (verb: string) =>
    `echo 'holdfast: waiting to be added: holdfast member ${verb} ${flags} --reason …'`;
  const mock = `in_namespace() { [ "$1" != logs ] || { ${notice('add')}; ${notice('replace')}; }; }
    holdfast() { if [ "$1" = decide ]; then command holdfast "$@"; else echo "$@"; fi; }`;
  const { stdout } = run(t, `${mock}; admit_pod holdfast-2 why`);
  t.match(stdout, `join\nmember replace ${flags} --catch-up 10m --reason why\n`);
});
