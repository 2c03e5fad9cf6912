/** The memory limit that a node reads from its cgroup. */
import t from 'tap';
import { cgroupLimit } from '../../../src/server/memory.js';

function limitOf(membership: string, files: Record<string, string>): number | null {
  return cgroupLimit((file) =>
    file === '/proc/self/cgroup' ? membership : (files[file.replace('/sys/fs/cgroup/', '')] ?? ''),
  );
}

t.test('the least limit of the group and of those above it counts', async (t) => {
  const unit = { 'a/b/memory.max': 'max', 'a/b/memory.high': 'max' };
  t.equal(limitOf('0::/a/b', unit), Number.POSITIVE_INFINITY);
  t.equal(limitOf('0::/a/b', { ...unit, 'a/memory.max': '1000' }), 1_000);
  t.equal(limitOf('0::/a/b', { 'a/b/memory.max': '900', 'a/memory.high': '800' }), 800);
  t.equal(limitOf('0::/', { 'memory.max': '700' }), 700, 'in a container');
  t.equal(limitOf('0::/../sibling', { 'memory.max': '700' }), 700);
});

t.test('in cgroup v1, a reservation is no limit', async (t) => {
  const files = {
    'memory/memory.limit_in_bytes': '2000',
    'memory/memory.soft_limit_in_bytes': '250',
  };
  t.equal(limitOf('5:cpu:/x\n4:memory:/docker/abc\n0::/docker/abc', files), 2_000);
  t.equal(limitOf('4:cpu,memory:/a/b', { ...files, 'memory/a/memory.limit_in_bytes': '90' }), 90);
});

t.test('without the files, nothing is known', async (t) => {
  t.strictSame([limitOf('', {}), limitOf('0::/a', {})], [null, null]);
});
