/**
 * The TypeScript worker of the `network` profile, which timeline.ts describes. A further argument
 * comes first: the file of the built client.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { Client, connect } from '../../src/client/index.js';

const PAUSE_MS = 20;
const REPORT_EVERY_MS = 100;
const WAIT_MS = 600_000;

const [file = '', endpoints = '', prefix = '', ttls = ''] = process.argv.slice(2);
const built = (await import(pathToFileURL(file).href)) as { connect: typeof connect };
const { HOLDFAST_TLS_CA: caFile, HOLDFAST_AUTH_TOKEN: authToken = '' } = process.env;

function open(): Promise<Client> {
  const credentials = caFile ? { tls: { ca: readFileSync(caFile, 'utf8') }, authToken } : {};
  return built.connect({ endpoints: endpoints.split(','), ...credentials });
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function sayError(error: unknown): void {
  say(`error ${String(error).replaceAll('\n', ' ')}`);
}

async function cycle(client: Client, name: string): Promise<void> {
  await (await client.acquire(`${prefix}/${name}`)).release();
}

async function nextRelease(client: Client, name: string): Promise<void> {
  for await (const item of client.watch(name)) if (item.type === 'ended') return;
}

for (const ttlS of ttls.split(',')) {
  const holder = await open();
  const lease = await holder.acquire(`${prefix}/held-${ttlS}`, { ttlMs: Number(ttlS) * 1_000 });
  lease.signal.addEventListener('abort', () => say(`lost ${ttlS}`));
  setInterval(() => say(`held ${ttlS} ${lease.remainingMs()}`), REPORT_EVERY_MS);
}

const [busy, waiter, watcher, caller] = [await open(), await open(), await open(), await open()];
const awaited = await busy.acquire(`${prefix}/awaited`);
const watched = await busy.acquire(`${prefix}/watched`);
waiter.acquire(awaited.name, { waitMs: WAIT_MS }).then(() => say('wait'), sayError);
nextRelease(watcher, watched.name).then(() => say('watch'), sayError);
await cycle(caller, 'call');
process.stdin.on('end', () => process.exit());
process.stdin.once('data', () => {
  awaited.release().catch(sayError);
  watched.release().catch(sayError);
  cycle(caller, 'call').then(() => say('call'), sayError);
});
say('ready');

for (let index = 0; ; index += 1) {
  const beganMs = performance.now();
  await cycle(busy, String(index)).then(() => say(`ok ${performance.now() - beganMs}`), sayError);
  await sleep(PAUSE_MS);
}
