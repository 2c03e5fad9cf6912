/** Plain Go programs with default settings, against a real node. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { projectFile } from '../../repo/paths.js';
import { scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';
import { GO } from './go-programs.js';

const PROGRAM = `package main

import ("context"; "errors"; "fmt"; "io"; "os"; "os/signal"; "syscall"; "time"; "holdfast")

func must[T any](value T, err error) T {
	if err != nil { panic(err) }
	return value
}

func main() {
	ctx, config := context.Background(), holdfast.Config{Endpoints: os.Args[1:2]}
	client := must(holdfast.Connect(ctx, config))
	if os.Args[2] == "nested" {
		second := must(holdfast.Connect(ctx, config))
		client.WithLock(ctx, "nested", func(ctx context.Context, _ *holdfast.Lease) error {
			for _, each := range []*holdfast.Client{client, second} {
				_, err := each.Acquire(ctx, "nested")
				fmt.Println(errors.Is(err, holdfast.ErrDeadlock))
			}
			return nil
		})
		return
	}
	stopping, _ := signal.NotifyContext(ctx, syscall.SIGTERM)
	lease := must(client.Acquire(ctx, "account", holdfast.WithTTL(time.Hour)))
	defer lease.Release(ctx)
	go func() { <-stopping.Done(); client.Close(); fmt.Println("closed") }()
	fmt.Println("working")
	io.ReadAll(os.Stdin)
}
`;

const run = promisify(execFile);
const scratch = scratchDirectory(t);
fs.cpSync(projectFile(GO), `${scratch}/src/holdfast`, { recursive: true });
fs.writeFileSync(path.join(scratch, 'main.go'), PROGRAM);
const env = { ...process.env, ...GO_ENVIRONMENT, GO111MODULE: 'off', GOPATH: scratch };
await run('go', ['build', '-o', 'program', 'main.go'], { cwd: scratch, env });
const program = path.join(scratch, 'program');
const cluster = await Cluster.start({ test: t, nodes: 1 });
const rival = await connect({ endpoints: cluster.endpoints });
t.teardown(() => rival.close());

t.test('a close keeps a plain lease and warns, and a later release frees it', async (t) => {
  const child = spawn(program, [cluster.httpUrl(1), 'close']);
  const ended = once(child, 'close');
  t.teardown(() => child.kill('SIGKILL'));
  let output = '';
  for (const each of [child.stdout, child.stderr]) each.on('data', (text) => (output += text));
  await waitFor('the work', () => output.includes('working'));
  child.kill('SIGTERM');
  await waitFor('the close', () => output.includes('closed'));
  await waitFor('the warning', () => output.includes('ReleaseAllAndClose'));
  t.not((await rival.get('account')).holder, null);
  child.stdin.end();
  await ended;
  t.equal((await rival.get('account')).holder, null);
});

t.test('a nested acquire is refused, also through a second client', async (t) => {
  const { stdout } = await run(program, [cluster.httpUrl(1), 'nested'], { timeout: 120_000 });
  t.equal(stdout, 'true\ntrue\n');
});
