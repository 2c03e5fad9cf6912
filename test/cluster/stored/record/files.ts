/** Records a release's configuration files, certificates, master key and profiles. */
import fs from 'node:fs';
import path from 'node:path';
import { codeBlocks } from '../../../docs/markdown.js';
import { fileAt } from '../../../model/older-build.js';
import type { ConfigurationRow, FilesContents } from '../archives.js';
import type { OldBuild } from './old-build.js';

function documentedFiles({ release }: OldBuild): Record<string, string> {
  const read = (file: string) => fileAt(release.commit, `docs/${file}`);
  const blocks = codeBlocks(read('operations/configuration.md'));
  return {
    'holdfast.yaml': read('deploy/holdfast.yaml'),
    'holdfast-s1.yaml': read('deploy/holdfast-s1.yaml'),
    // The example names a certificate, which is of no use without its key and its CA.
    'example.yaml': `${blocks.find(({ text }) => text.startsWith('data:'))!.text}
tls-key: certs/node-{node-id}.key
tls-ca: certs/ca.crt\n`,
  };
}

function recordProfiles(build: OldBuild, directory: string): object {
  const at = (name: string) => path.join(directory, name);
  const run = (...words: string[]) => build.run(words, { XDG_CONFIG_HOME: directory });
  fs.writeFileSync(at('token'), 'not-a-real-token\n', { mode: 0o600 });
  const tls = ['--tls-ca', at('certs/ca.crt'), '--tls-server-name', 'holdfast-1'];
  tls.push('--tls-cert', at('certs/client-admin.crt'), '--tls-key', at('certs/client-admin.key'));
  run('profile', 'set', 'prod', '--endpoints', 'holdfast-1:7401,holdfast-2:7401', ...tls);
  const token = ['--auth-token-file', at('token'), '--allow-plain-text-token'];
  run('profile', 'set', 'staging', '--endpoints', '[::1]:7401', '--timeout', '30s', ...token);
  run('profile', 'use', 'prod');
  return JSON.parse(run('profile', 'list', '--json'));
}

export async function recordFiles(build: OldBuild, directory: string): Promise<FilesContents> {
  const at = (name: string) => path.join(directory, name);
  const json = (...words: string[]) => JSON.parse(build.run([...words, '--json']));
  const subjects = ['--node', '1=holdfast-1', '--client', 'admin'];
  build.run(['certs', 'init', '--dir', at('certs'), ...subjects]);
  fs.copyFileSync(at('certs/node-1.crt'), at('node-1.crt'));
  build.run(['key', 'generate', at('master.key')]);
  const key = json('key', 'fingerprint', '--encryption-key-file', at('master.key'));
  const configurations: Record<string, ConfigurationRow[]> = {};
  for (const [name, text] of Object.entries(documentedFiles(build))) {
    fs.writeFileSync(at(name), text);
    const { values } = json('serve', '--config', at(name), '--node-id', '1', '--check');
    configurations[name] = values.filter(({ source }: ConfigurationRow) => source !== 'default');
  }
  const profiles = recordProfiles(build, directory);
  return { directory, unixMs: Date.now(), configurations, key, profiles };
}
