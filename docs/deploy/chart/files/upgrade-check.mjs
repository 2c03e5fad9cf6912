// Decides whether Kubernetes may begin a rollout, which stops the highest pod even if another is
// down. It may if a majority carries on without each pod, or if the cluster does not serve anyway.
// The leader names those majorities. This is a program of the chart, and not a holdfast command,
// because a pipeline that goes back runs it in the image of the previous release.
//
// A pod that is told to stop stays ready for 5 s, and a rollout that is under way waits 10 s between
// pods. So with three nodes, all can look ready for about 18 s although one is about to go. Unless
// two pods may stop, the verdict must therefore hold for longer.
const STEADY_MS = 25_000;
// A DNS cache may keep the old address of a pod for 30 s.
const PATIENCE_MS = 35_000;
const NODES_MAX = 5;
const PAGE = 'docs/operations/kubernetes.md';

const nodes = Number(process.env.NODES);
const ids = Array.from({ length: nodes }, (_, at) => at + 1);

/** @type {() => Promise<boolean>} */
function isClusterDnsUp() {
  return process
    .getBuiltinModule('node:dns')
    .promises.lookup('kubernetes.default.svc')
    .then(Boolean, () => false);
}

/**
 * @type {(id: number) => Promise<{ id: number, state: 'ready' | 'not ready' | 'not reached',
 *   term?: number, unreached_voters?: number[], impairment?: string | null,
 *   quorums?: number[][] | null }>}
 */
async function ask(id) {
  try {
    const url = `http://holdfast-${id - 1}.${process.env.DOMAIN}:7501/readyz`;
    const answer = await fetch(url, { signal: AbortSignal.timeout(2_000) });
    return { ...(await answer.json()), id, state: answer.ok ? 'ready' : 'not ready' };
  } catch (error) {
    const code = error.cause?.code;
    // The resolver also tries the name outside the cluster, where DNS may be unable to answer.
    const isAbsent = code === 'EAI_AGAIN' && (await isClusterDnsUp());
    const isDown = isAbsent || ['ECONNREFUSED', 'ENOTFOUND'].includes(code);
    return { id, state: isDown ? 'not ready' : 'not reached' };
  }
}

/** @typedef {Awaited<ReturnType<typeof ask>>[]} Pods */

/** @type {(pods: Pods) => { from: number, to: number }[]} */
function linksOf(pods) {
  const ready = pods.filter(({ state }) => state === 'ready');
  return ready.flatMap(({ id: from, unreached_voters: cuts = [] }) =>
    cuts.filter((to) => ready.some(({ id }) => id === to)).map((to) => ({ from, to })),
  );
}

/** @type {(pods: Pods) => string} how many pods may stop, or another reason to begin; '' for none */
function verdictOf(pods) {
  const unready = pods.filter(({ state }) => state !== 'ready').map(({ id }) => id);
  const faulty = pods.filter(({ impairment }) => impairment).map(({ id }) => id);
  const [leader] = pods.filter(({ quorums }) => quorums).sort((a, b) => b.term - a.term);
  const allows = (...stopped) =>
    leader?.quorums.some((all) => !all.some((id) => [...unready, ...stopped].includes(id)));
  if (ids.every((first) => ids.every((second) => allows(first, second)))) return 'two';
  if (ids.every((id) => allows(id))) return 'one';
  // This is the state after a bad value. Kubernetes replaces that pod first, and waits for it.
  const isHighest = String(unready) === String(nodes) && !faulty.includes(nodes);
  if (isHighest && allows()) return 'the highest pod is down';
  const down = pods.filter(({ state }) => state === 'not ready').length;
  return unready.length === nodes && down > nodes / 2 ? 'nothing serves' : '';
}

/** @type {(pods: Pods) => string[]} */
function faultsOf(pods) {
  const own = pods.flatMap(({ id, state, impairment }) => {
    if (state !== 'ready') return `holdfast-${id - 1} is ${state}`;
    return impairment ? `holdfast-${id - 1} reports ${impairment}` : [];
  });
  const describe = ({ from, to }) => `holdfast-${from - 1} cannot reach holdfast-${to - 1}`;
  const faults = [...own, ...linksOf(pods).map(describe)];
  return faults.length > 0 ? faults : ['no leader counts every pod as a voter'];
}

/** @type {(text: string) => never} */
function refuse(text) {
  process.stderr.write(`Nothing was changed. ${text}\n`);
  process.exit(1);
}

const startMs = performance.now();
let steady = { verdict: '', sinceMs: startMs };
for (; ; await new Promise((resolve) => setTimeout(resolve, 500))) {
  const all = await Promise.all(Array.from({ length: NODES_MAX }, (_, at) => ask(at + 1)));
  const voters = all.flatMap((pod) => [pod.unreached_voters ?? [], pod.quorums ?? []].flat(2));
  if (all.slice(nodes).some(({ state }) => state === 'ready') || voters.some((id) => id > nodes)) {
    const advice = `See "Change the number of nodes" in ${PAGE}.`;
    refuse(`More than ${nodes} nodes are running, or are still voters. ${advice}`);
  }
  const pods = all.slice(0, nodes);
  const [verdict, nowMs] = [verdictOf(pods), performance.now()];
  if (verdict === '' || verdict !== steady.verdict) steady = { verdict, sinceMs: nowMs };
  if (verdict === 'two' || nowMs - steady.sinceMs >= STEADY_MS) process.exit(0);
  if (steady.sinceMs - startMs < PATIENCE_MS) continue;
  refuse(
    `A rollout could stop a pod that the majority needs: ${faultsOf(pods).join(', ')}. Wait for ` +
      `those pods, or put \`roll_out\` before this command, and name the revision of a rollback. ` +
      `See "Change the pods" in ${PAGE}.`,
  );
}
