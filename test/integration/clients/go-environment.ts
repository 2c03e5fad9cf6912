import { tmpdir } from 'node:os';
import path from 'node:path';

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
