/** The Go programs outside the client: adapters, examples and benchmarks. */
import fs from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import { filesBelow, projectFile } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

export const GO = 'src/clients/go';
const sources = ['src', 'test', 'loadtest', 'native-bench', 'docs'].flatMap(filesBelow);
export const otherGoFiles = sources.filter(
  (file) => file.endsWith('.go') && !file.startsWith(`${GO}/`),
);

/**
 * Vets each of their directories with each of its build tags. Programs with libraries from the
 * module proxy need a newer Go, so their own tests vet them.
 */
export async function vetOtherPrograms(t: Test): Promise<void> {
  // Debian installs Go libraries as a GOPATH, not as modules.
  const top = scratchDirectory(t);
  fs.cpSync(projectFile(GO), path.join(top, 'src/holdfast'), { recursive: true });
  const environment = { ...GO_ENVIRONMENT, GO111MODULE: 'off', GOPATH: `${top}:/usr/share/gocode` };
  const tagsByDirectory = new Map<string, Set<string>>();
  for (const file of otherGoFiles) {
    const tag = /^\/\/go:build (\w+)$/m.exec(fs.readFileSync(projectFile(file), 'utf8'))?.[1] ?? '';
    const directory = path.dirname(file);
    if (tag === 'etcd' || fs.existsSync(projectFile(`${directory}/go.sum`))) continue;
    tagsByDirectory.set(directory, (tagsByDirectory.get(directory) ?? new Set<string>()).add(tag));
  }
  for (const [directory, tags] of tagsByDirectory) {
    for (const tag of tags) {
      const vetted = run(projectFile(directory), ['go', 'vet', `-tags=${tag}`], environment);
      await t.resolves(vetted, `${directory} ${tag}`);
    }
  }
}
