// Decides whether Kubernetes may begin a rollout, which stops the highest pod even if another is
// down. It may if a majority is ready without that pod, or if the cluster does not serve anyway.
//
// A pod that is told to stop stays ready for 5 s, and a rollout that is under way waits 10 s between
// pods. So with three nodes, all can look ready for about 18 s although one is about to go. If only
// one pod may stop, that must therefore hold for longer.
const STEADY_MS = 25_000;
// A DNS cache may keep the old address of a pod for 30 s.
const PATIENCE_MS = 35_000;
const NODES_MAX = 5;
const PAGE = 'docs/operations/maintenance-kubernetes.md';

const nodes = Number(process.env.NODES);
const majority = Math.floor(nodes / 2) + 1;

/**
 * `cuts` are the ids of the voters that the pod cannot reach. Version 0.4.0 does not report them.
 *
 * @type {(pod: string) => Promise<{ state: 'ready' | 'not ready' | 'not reached', cuts: number[] }>}
 */
async function ask(pod) {
  try {
    const url = `http://${pod}.${process.env.DOMAIN}:7501/readyz`;
    const answer = await fetch(url, { signal: AbortSignal.timeout(2_000) });
    const { unreached_voters: cuts = [] } = await answer.json();
    return { state: answer.ok ? 'ready' : 'not ready', cuts };
  } catch (error) {
    const isDown = ['ECONNREFUSED', 'ENOTFOUND'].includes(error.cause?.code);
    return { state: isDown ? 'not ready' : 'not reached', cuts: [] };
  }
}

/**
 * Says for each pod that the majority cannot count on why that is so. Of two ready pods without a
 * link, only one counts: both follow the leader, but they could not elect another.
 *
 * @type {(answers: Awaited<ReturnType<typeof ask>>[]) => Map<number, string>}
 */
function faultsOf(answers) {
  const faults = new Map();
  for (const [at, { state }] of answers.entries()) {
    if (state !== 'ready') faults.set(at, `holdfast-${at} is ${state}`);
  }
  for (const [from, { cuts }] of answers.entries()) {
    for (const to of cuts.map((nodeId) => nodeId - 1)) {
      if (to >= answers.length || faults.has(from) || faults.has(to)) continue;
      faults.set(to, `holdfast-${from} cannot reach holdfast-${to}`);
    }
  }
  return faults;
}

/** @type {(text: string) => never} */
function refuse(text) {
  process.stderr.write(`Nothing was changed. ${text}\n`);
  process.exit(1);
}

const pods = Array.from({ length: NODES_MAX }, (_, at) => `holdfast-${at}`);
const startMs = performance.now();
let steadySinceMs = startMs;
for (; ; await new Promise((resolve) => setTimeout(resolve, 500))) {
  const answers = await Promise.all(pods.map(ask));
  const states = answers.map(({ state }) => state);
  if (states.slice(nodes).includes('ready')) {
    refuse(`More than ${nodes} nodes are running. See "Change the number of nodes" in ${PAGE}.`);
  }
  const count = (state) => states.slice(0, nodes).filter((each) => each === state).length;
  const faults = [...faultsOf(answers.slice(0, nodes)).values()];
  const spare = nodes - faults.length - majority;
  const isStopped = count('ready') === 0 && count('not ready') >= majority;
  const nowMs = performance.now();
  if (spare < 1 && !isStopped) steadySinceMs = nowMs;
  if (spare > 1 || nowMs - steadySinceMs >= STEADY_MS) process.exit(0);
  if (steadySinceMs - startMs < PATIENCE_MS) continue;
  refuse(
    `A rollout could stop a pod that the majority needs: ${faults.join(', ')}. Wait for those ` +
      `pods, or put \`roll_out\` before this command, and name the revision of a rollback. ` +
      `See "Change the pods" in ${PAGE}.`,
  );
}
