/**
 * nginx and HAProxy in front of a cluster, with the configurations that docs/guide/http.md shows.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Test } from 'tap';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { Daemon } from '../../guards/servers/daemon.js';
import { findProgram } from '../cluster/programs.js';

/** The page's example in `language`, with the addresses of this cluster and the proxy's port. */
export function example(language: string, cluster: Cluster, port: number): string {
  const block = codeBlocks(readPage('docs/guide/http.md')).find(
    (each) => each.language === language,
  );
  if (block === undefined) throw new Error(`docs/guide/http.md has no ${language} example`);
  return block.text
    .replace(/10\.0\.0\.(\d):7501/g, (_all, id) => new URL(cluster.httpUrl(Number(id))).host)
    .replace(/(listen |bind :)80\b/, (_all, word) => `${word.replace(':', '')}127.0.0.1:${port}`);
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1').on('error', () => resolve(false));
    socket.on('connect', () => resolve(socket.destroy().destroyed));
  });
}

/** Resolves with the proxy's URL. `flagsFor` writes the configuration and gives the arguments. */
export async function startProxy(
  t: Test,
  program: string,
  flagsFor: (directory: string) => string[],
  port: number,
): Promise<string> {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-proxy-'));
  const daemon = new Daemon(path.basename(program), directory);
  t.teardown(async () => {
    await daemon.end();
    rmSync(directory, { recursive: true, force: true });
  });
  daemon.start(program, flagsFor(directory));
  await waitFor(`${program} to listen`, () => {
    daemon.checkAlive();
    return isListening(port);
  });
  return `http://127.0.0.1:${port}`;
}

/** `edit` changes the example. What is added around it only keeps nginx inside its directory. */
export function startNginx(
  t: Test,
  cluster: Cluster,
  port: number,
  edit = (text: string): string => text,
): Promise<string> {
  const flagsFor = (directory: string): string[] => {
    const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
    const paths = kinds.map((kind) => `${kind}_temp_path ${directory}/${kind};`).join('\n');
    const http = `access_log off;\n${paths}\n${edit(example('nginx', cluster, port))}`;
    const top = `daemon off; master_process off; pid ${directory}/pid;\nevents {}`;
    writeFileSync(path.join(directory, 'nginx.conf'), `${top}\nhttp {\n${http}}\n`);
    return ['-p', directory, '-e', 'stderr', '-c', path.join(directory, 'nginx.conf')];
  };
  return startProxy(t, findProgram('nginx', 'nginx-light'), flagsFor, port);
}

/** Also serves HAProxy's statistics, at /stats. */
export async function startHaproxy(
  t: Test,
  cluster: Cluster,
  edit = (text: string): string => text,
): Promise<string> {
  const [port = 0] = await reservePorts(1);
  const flagsFor = (directory: string): string[] => {
    const text = `${edit(example('haproxy', cluster, port)).trimEnd()}\n  stats uri /stats\n`;
    writeFileSync(path.join(directory, 'haproxy.cfg'), text);
    return ['-db', '-f', path.join(directory, 'haproxy.cfg')];
  };
  return startProxy(t, findProgram('haproxy', 'haproxy'), flagsFor, port);
}

/** The example without its optional lines: every setting of nginx at its default. */
export function withDefaults(text: string): string {
  return text.replace(/^\s*(proxy_(?!pass)|#).*\n/gm, '');
}
