import { spawn } from 'node:child_process';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { matchExactly } from '../../repo/match-exactly.js';

interface Ended {
  readonly status: number | null;
  readonly text: string;
}

/** Runs a block as people type it, with the addresses of this cluster. */
function runBlock(cluster: Pick<Cluster, 'httpUrl'>, block: string): Promise<Ended> {
  const script = block.replace(/http:\/\/127\.0\.0\.1:750(\d)/g, (_match, nodeId: string) => {
    return cluster.httpUrl(Number(nodeId));
  });
  return new Promise((resolve) => {
    const child = spawn('/bin/bash', ['-e', '-o', 'pipefail', '-c', script]);
    let text = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        text += chunk;
      });
    }
    child.once('close', (status) => resolve({ status, text }));
  });
}

t.test('every line of curl in the documents works against a cluster', async (t) => {
  const cluster = await Cluster.start({ test: t });
  const blocks = codeBlocks(readPage('docs/guide/http.md')).filter(({ text }) =>
    text.includes('curl '),
  );
  t.ok(blocks.length >= 5);
  const texts: string[] = [];
  for (const { text } of blocks) {
    const ended = await runBlock(cluster, text);
    t.equal(ended.status, 0, `${text}\n${ended.text}`);
    texts.push(ended.text);
  }
  t.match(texts[0], /"holder":\{.*"metadata":"worker-7"/s, 'who has it is shown');
  t.match(texts[0], /"released":true/);
  t.match(texts[1], /"lease_id":"[0-9a-f]{32}"/);
  t.match(texts[2], /event: granted\ndata: \{.*"name":"jobs\/nightly"/);
  t.match(texts[3], /"barrier_token":\d+.*"metadata":"worker-7"/);
  t.match(texts[4], /"fencing_token":\d+/);
  t.match(texts[5], /"statuses":\[200,200\]/);
});

t.test('the batch of the guide survives a lost response, and takes each lock once', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  let requests = 0;
  const proxy = http.createServer(async (request, response) => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' } };
    const body = await text(request);
    const answer = await (await fetch(cluster.httpUrl(1) + request.url, { ...init, body })).text();
    requests += 1;
    if (requests === 1) response.destroy();
    else response.end(answer);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  t.teardown(() => proxy.close());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const block = codeBlocks(readPage('docs/guide/http.md')).find((each) =>
    each.text.includes('/v1/batch'),
  );
  const ended = await runBlock({ httpUrl: () => url }, block!.text);
  const { results } = JSON.parse(/\{"results".*\}/.exec(ended.text)![0]);
  const held = { replay: true, held: true };
  matchExactly(t, results, [
    { name: 'mail/1', ...held },
    { name: 'mail/2', ...held },
  ]);
});
