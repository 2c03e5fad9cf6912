/** What the tests on Kubernetes share: an observer of the cluster, and faults of its machines. */
import type { Test } from 'tap';
import { block, type Lab, tokenIn } from './lab.js';

export const KUBECTL = 'kubectl -n holdfast';

/** A client that holds a lease of 10 s, and keeps taking another lock. */
export class Observer {
  private linesSeen = 0;

  private constructor(private readonly lab: Lab) {}

  /** It needs worker.token, and runs on a machine that has no node now, or else on the first. */
  static async start(lab: Lab): Promise<Observer> {
    const files = '/mnt/project/test/containers';
    await lab.shell(`
      used=$(${KUBECTL} get pods -o 'jsonpath={.items[*].spec.nodeName}' | tr ' ' '\\n')
      free=$(kubectl get nodes -o name | cut -d/ -f2 | grep -vxF "$used" | tail -n 1) || free=m1
      kubectl create secret generic observer \\
        --from-file={${files}/observer.mjs,worker.token,certs/ca.crt}
      sed s/MACHINE/$free/ ${files}/observer.yaml | kubectl create -f -`);
    await lab.until(`[[ $(kubectl logs daemonset/observer 2> /dev/null) = *turn* ]]`);
    return new Observer(lab);
  }

  private lines(): Promise<string[]> {
    const logs = 'kubectl logs daemonset/observer > ~/observer.log; cat ~/observer.log';
    return this.lab.shell(logs).then((text) => text.trimEnd().split('\n'));
  }

  /** Asserts that it takes locks now, and has had no trouble since the last call. */
  async assertUnharmed(t: Test): Promise<void> {
    const { length } = await this.lines();
    await this.lab.until(`[ $(kubectl logs daemonset/observer | wc -l) -gt ${length + 1} ]`);
    const lines = (await this.lines()).slice(this.linesSeen);
    this.linesSeen += lines.length;
    const troubles = lines.filter((line) => !line.startsWith('turn '));
    t.strictSame(troubles, [], 'the observer has kept its lease, and no call has failed');
    const restarts = 'jsonpath={.items[*].status.containerStatuses[0].restartCount}';
    t.equal(await this.lab.shell(`kubectl get pods -l app=observer -o '${restarts}'`), '0');
    const pausesMs = lines.map((line) => Number(line.split(' ')[1]) || 0);
    t.comment(`the longest time between two locks was ${Math.max(...pausesMs)} ms`);
  }

  /** Shows that the observer would have noticed an outage. */
  untilLeaseIsLost(): Promise<string> {
    return this.lab.until(`[[ $(kubectl logs daemonset/observer) = *'the lease is lost'* ]]`);
  }
}

/** A field of an object, in kubectl's JSONPath. */
export function field(lab: Lab, object: string, path: string): Promise<string> {
  return lab.shell(`${KUBECTL} get ${object} -o 'jsonpath={${path}}'`);
}

/** A field of each node's pod, the lowest first. */
export async function ofPods(lab: Lab, path: string): Promise<string[]> {
  const pods = 'pods -l app.kubernetes.io/name=holdfast';
  return (await field(lab, pods, `.items[*]${path}`)).split(' ');
}

export const machineOf = (lab: Lab, pod: string): Promise<string> =>
  field(lab, `pod/${pod}`, '.spec.nodeName');

export const imagesOf = (lab: Lab): Promise<string[]> => ofPods(lab, '.spec.containers[0].image');

export const untilHealthy = (lab: Lab): Promise<string> =>
  lab.until('wait_for_rollout && holdfast status --require-healthy');

/** Follows steps 5 and 6 of Deploying, and resolves with the token of the first lock. */
export async function createPrincipals(lab: Lab): Promise<number> {
  await untilHealthy(lab);
  await lab.follow('deploying', '5. ', 1);
  return takeToken(lab);
}

export async function takeToken(lab: Lab): Promise<number> {
  return tokenIn(await lab.follow('deploying', '6. ', 1));
}

/** The machine goes silent first, so that no other sees a connection end. */
export async function killMachine(lab: Lab, machine: string): Promise<void> {
  await lab.shell(`ip link set ${machine} down; kill -KILL $(cat ~/${machine}/pid)`);
}

/** Makes the new image missing on one machine, or present again. */
export async function setNewImage(lab: Lab, machine: string, isThere: boolean): Promise<void> {
  const name = 'registry.example.com/holdfast:NEW-VERSION';
  const change = isThere ? `tag localhost/holdfast:local ${name}` : `rm ${name}`;
  await lab.shell(`nsenter -t $(cat ~/${machine}/pid) -m -n ctr -n k8s.io images ${change}`);
}

/** Runs a block that rolls out the new image, and interrupts it when holdfast-1 is stuck. */
export async function rollOutUntilStuck(lab: Lab, script: string): Promise<void> {
  await setNewImage(lab, await machineOf(lab, 'holdfast-1'), false);
  await lab.shell(`set -m; (${script}) & set +m
    until [[ $(${KUBECTL} get pod holdfast-1 2>&1) =~ ErrImage|ImagePull ]]; do
      kill -0 $!; sleep 1
    done
    kill -- -$!`);
}

/**
 * Drains the machine of each pod. The next drain begins as soon as the budget allows it, as in a
 * managed upgrade of the machines.
 */
export async function drainAll(lab: Lab): Promise<void> {
  const [first = '', ...others] = await ofPods(lab, '.spec.nodeName');
  await lab.shell(block('kubernetes', 'Drain a machine', 1).replace('MACHINE', first));
  await lab.shell(`kubectl uncordon ${first}`);
  for (const machine of others) {
    const flags = '--ignore-daemonsets --delete-emptydir-data --timeout=10m';
    await lab.shell(`kubectl drain ${machine} ${flags}; kubectl uncordon ${machine}`);
  }
  await untilHealthy(lab);
}

/** Runs a CronJob at once, and resolves with its log. */
export function runCronJob(lab: Lab, namespace: string, name: string): Promise<string> {
  return lab.shell(`kubectl -n ${namespace} create job ${name}-now --from=cronjob/${name}
    kubectl -n ${namespace} wait --for=condition=Complete --timeout=5m job/${name}-now
    kubectl -n ${namespace} logs job/${name}-now`);
}

/** Creates the working directory, and the certificates of five nodes. */
export async function createCertificates(lab: Lab): Promise<void> {
  await lab.shell(`mkdir -m 700 ~/holdfast-cluster && cd ~/holdfast-cluster
  ${block('kubernetes', 'Install', 1).replace(/^docker run .* holdfast:local/, 'holdfast')}`);
}

/** Installs the chart with three nodes, and creates the cluster. */
export async function installThree(lab: Lab): Promise<void> {
  await createCertificates(lab);
  await lab.shell(block('kubernetes', 'Install', 2).replace('--set ', '--set nodes=3 --set '));
  await lab.follow('kubernetes', 'Install', 3, 4);
}
