import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Test } from 'tap';
import { projectFile } from '../../repo/paths.js';

const own = path.join(tmpdir(), `holdfast-go-${process.getuid?.()}`);

/** With these variables, Go uses no network, no home directory and none of the user's settings. */
export const GO_ENVIRONMENT = {
  GOENV: 'off',
  GOWORK: 'off',
  GOPROXY: 'off',
  GOTOOLCHAIN: 'local',
  GOROOT: '',
  GO111MODULE: 'on',
  // Under sudo, git refuses to read another user's clone.
  GOFLAGS: '-buildvcs=false',
  GOPATH: path.join(own, 'path'),
  GOCACHE: process.env['GOCACHE'] ?? path.join(own, 'cache'),
};

/** Declares a test that is skipped with any other Go, which .ci/run counts as a failure. */
export function testOldestGo(t: Test): void {
  const manifest = readFileSync(projectFile('src/clients/go/go.mod'), 'utf8');
  const oldest = /^go (\d+\.\d+)/m.exec(manifest)?.[1];
  const found = execFileSync('go', ['env', 'GOVERSION'], { encoding: 'utf8' }).trim();
  const skip = !`${found}.`.startsWith(`go${oldest}.`) && `this is ${found}, not go${oldest}`;
  t.test('the Go on PATH is the oldest that the client supports', { skip }, async (t) =>
    t.pass(found),
  );
}
