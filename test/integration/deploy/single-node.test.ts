/** A single node on a machine of its own: on IPv6, with foreign files, and for other machines. */
import fs from 'node:fs';
import t from 'tap';
import { readPage } from '../../docs/markdown.js';
import { compiledFile } from '../../repo/paths.js';
import { type Job, Site } from './site.js';

const site = await Site.open(t, ['holdfast']);
const { operator } = site;
const server = site.servers[0]!;

async function serve(line: string): Promise<Job> {
  const node = server.start(['sh', '-c', `exec ${line} --no-ballast`]);
  await node.until('the node to serve', () => node.output.includes('"serving"'));
  return node;
}

t.test('on a machine with only IPv6', async (t) => {
  await server.run('ip link set eth0 up; ip addr add fd00::1/64 dev eth0 nodad');
  const hosts = ['127.0.0.1 localhost', '::1 localhost', '127.0.1.1 holdfast', 'fd00::1 holdfast'];
  fs.writeFileSync(server.file('/etc/hosts'), `${hosts.join('\n')}\n`);
  const node = await serve(
    'holdfast serve --data /var/lib/six --peers 1=holdfast --bootstrap --insecure',
  );
  t.teardown(() => site.kill(node));

  t.test('names of IPv4 loopback addresses reach the node', async (t) => {
    for (const host of ['localhost', 'holdfast']) {
      t.match(await server.run(`holdfast lock a --endpoints ${host}:7401 -- echo ran`), 'ran\n');
    }
  });

  t.test('the node warns that others cannot reach it', async (t) => {
    const warnings = () => node.output.match(/holdfast has no IPv4 address.*?\[::\]:\d+/g) ?? [];
    await node.until('both warnings', () => warnings().length === 2 || null);
    t.match(warnings().sort().join('\n'), /--client .*:7401\n.*--peer .*:7601$/);
  });
});

t.test('a node names the file that it may not use', async (t) => {
  const line = 'sudo -u 1000 holdfast serve --data /var/lib/own --bootstrap';
  await server.run('install -d -o 1000 /var/lib/own');
  await site.kill(await serve(line));
  for (const file of ['/state/lock.mdb', '/state/data.mdb', '/log', '/LOCK.kernel', '']) {
    await server.run(`cd /var/lib; chown -R 1000 own; chown 0 own${file}; chmod go= own${file}`);
    const node = server.start(['sh', '-c', line]);
    t.equal(await node.ended, 78, file);
    t.match(node.output, `user 1000 may not read and write /var/lib/own${file} (EACCES)`);
  }
});

t.test('the flags of containers.md let other machines use a single node', async (t) => {
  await site.assign(1);
  const [flags] = /dev --nodes 1 --listen .*/.exec(readPage('docs/operations/containers.md')) ?? [];
  const node = server.start(['sh', '-c', `exec holdfast ${flags}`]);
  await node.until('the cluster', () => node.output.includes('cluster ready'));
  t.match(await operator.run('holdfast lock a --endpoints holdfast:7401 -- echo ran'), 'ran\n');
  t.match(await operator.run('curl -sSf http://holdfast:7501/v1/locks/a'), '"name":"a"');
  t.match(await operator.run('holdfast status --endpoints holdfast:7401'), '1 of 1 up');
});

t.test('a node that is process 1 ends when its disk fails', async (t) => {
  const watchdog = JSON.stringify(compiledFile('src/storage/log/watchdog.ts'));
  const script = `import(${watchdog}).then((it) => { it.endProcess('x'); console.log('alive'); })`;
  const asFirst = ['prlimit', '--core=0', 'unshare', '--pid', '--fork'];
  const job = operator.start([...asFirst, 'node', '-e', script]);
  t.not(await job.ended, 0);
  t.match(job.output, /^holdfast: x\n/);
  t.notMatch(job.output, /^alive$/m);
});
