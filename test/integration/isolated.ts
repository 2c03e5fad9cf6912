/** Runs a test file in network and mount namespaces of its own, which have only loopback. */
import { fileURLToPath } from 'node:url';
import t from 'tap';

/** True inside the namespaces. Outside, it runs the file `url` there as a subtest. */
export function isIsolated(url: string): boolean {
  if (process.argv[2] === 'isolated') return true;
  const script = 'PATH=$PATH:/usr/sbin ip link set lo up && exec "$@"';
  const program = [process.execPath, fileURLToPath(url), 'isolated'];
  const words = ['--net', '--mount', 'sh', '-c', script, 'sh', ...program];
  void t.spawn('unshare', words, 'in its own namespaces');
  return false;
}
