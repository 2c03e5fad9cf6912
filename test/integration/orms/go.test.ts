/** The Go example of "Guard recipes", with the real GORM from the module proxy. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { copyClient } from '../../clients/adapters/build.js';
import { SHORT_WAIT_MS } from '../../guards/stops/every-point.js';
import { projectFile } from '../../repo/paths.js';
import { GO_ENVIRONMENT } from '../clients/go-environment.js';
import { toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';
import { teardown } from './database.js';
import { cluster, codeUnder, INSERT_KEY, testExample } from './scenarios.js';

const scratch = teardown.directory();
const project = `${scratch}/user`;
fs.cpSync(projectFile('test/integration/orms/go'), project, { recursive: true });
copyClient('go', `${scratch}/holdfast`, []);
const environment = {
  ...GO_ENVIRONMENT,
  GOPROXY: process.env['HOLDFAST_TEST_GOPROXY'] ?? process.env['GOPROXY'] ?? '',
  GOMODCACHE: `${scratch}/modules`,
  GOFLAGS: `${GO_ENVIRONMENT.GOFLAGS} -modcacherw`,
};

testExample({
  name: 'GORM',
  text: codeUnder('GORM'),
  guard: /if err := holdfast\.GuardPgx[^}]*\}/,
  skipIfDone: `
    key := tx.Exec(fmt.Sprintf("${INSERT_KEY.replace('ID', '%d')}", id))
    if key.Error != nil || key.RowsAffected == 0 { return key.Error }`,
  shorten: [
    /GuardPgx(\(.*lease)\)/,
    `GuardPgxWith$1, holdfast.GuardOptions{Wait: ${SHORT_WAIT_MS}e6})`,
  ],
  begin: 'begin',
  async build(text, url) {
    const program = `${scratch}/${createHash('sha256').update(text).digest('hex')}`;
    if (fs.existsSync(program)) return [program, cluster.httpUrl(1), url];
    fs.writeFileSync(`${project}/example.go`, `package main\n${text}`);
    await run(project, [toolPath('go'), 'vet'], environment);
    await run(project, [toolPath('go'), 'build', '-o', program], environment);
    return [program, cluster.httpUrl(1), url];
  },
});
