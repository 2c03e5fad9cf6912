/** Where a command gets its token, and when `holdfast lock` warns that the token will expire. */
import fs from 'node:fs';
import t from 'tap';
import { watchTokenExpiry } from '../../../src/cli/lock/token-expiry.js';
import { ClientContext } from '../../../src/client/context.js';
import { readCredentials, replacedVariables } from '../../../src/ops/cluster/credentials.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { FakeClock } from '../client/fake-clock.js';

const MINUTE_MS = 60_000;

function inputOf(flags: Record<string, string>, notes: string[] = []): CommandInput {
  const output = { note: (text: string) => notes.push(text) };
  return { text: (name: string) => flags[name], flag: () => false, output } as never;
}

function watched(flags: Record<string, string>, leftMs = 5 * MINUTE_MS, holdMsMax = 0) {
  const [clock, notes] = [new FakeClock(), [] as string[]];
  const context = new ClientContext(clock);
  context.token.expiryMs = clock.nowMs() + leftMs;
  watchTokenExpiry(context, inputOf(flags, notes), holdMsMax);
  return { clock, context, notes };
}

t.test('a token that may not be replaced is reported before the job starts', async (t) => {
  const volume = { '..2026_01_02_03_04_05.678': { token: 'x' } };
  const directory = t.testdir({ plain: 'x', ...volume });
  fs.symlinkSync('..2026_01_02_03_04_05.678/token', `${directory}/token`);
  const ofFile = (file: string) => watched({ 'auth-token-file': file }).notes.join();
  t.match(ofFile(`${directory}/plain`), /expires in 5m.*another program.*--auth-token-command/);
  t.match(ofFile('/dev/null'), /a pipe cannot supply/);
  t.equal(ofFile(`${directory}/token`), '', 'the kubelet renews this one');
  t.strictSame(watched({ 'auth-token-command': 'echo x' }).notes, []);
  process.env['HOLDFAST_AUTH_TOKEN'] = 'x';
  t.match(watched({}).notes.join(), /HOLDFAST_AUTH_TOKEN cannot supply/);
  t.strictSame(watched({}, Number.POSITIVE_INFINITY).notes, []);
  t.strictSame(watched({}, 5 * MINUTE_MS, MINUTE_MS).notes, [], 'the hold ends first');
  const distant = watched({}, 90 * 24 * 60 * MINUTE_MS);
  t.strictSame(distant.notes, []);
  await distant.clock.advance(82 * 24 * 60 * MINUTE_MS);
  t.equal(distant.notes.length, 1);
  delete process.env['HOLDFAST_AUTH_TOKEN'];
});

t.test('a source that stops giving new tokens is reported once, before the expiry', async (t) => {
  const { clock, context, notes } = watched({ 'auth-token-command': 'echo x' });
  for (let round = 0; round < 10; round += 1) {
    await clock.advance(2.5 * MINUTE_MS);
    context.token.expiryMs = clock.nowMs() + 5 * MINUTE_MS;
  }
  t.strictSame(notes, []);
  await clock.advance(4.9 * MINUTE_MS);
  t.match(notes.join(), /the token command has printed no newer valid one/);
  await clock.advance(60 * MINUTE_MS);
  t.equal(notes.length, 1);
  t.equal(clock.timers, 0);
});

t.test('a token command runs again later, and its last token outlasts a failure', async (t) => {
  const directory = t.testdir({ token: 'first\r\n' });
  const line = `echo >> ${directory}/runs; cat ${directory}/token`;
  const environment = { ...process.env, HOLDFAST_AUTH_TOKEN_COMMAND: line };
  const { authToken } = readCredentials(inputOf({}), { ...environment, HOLDFAST_AUTH_TOKEN: 'x' });
  const runs = () => fs.statSync(`${directory}/runs`).size;
  readCredentials(inputOf({}), environment);
  t.equal(runs(), 1);
  t.equal(await authToken?.(), 'first');
  fs.writeFileSync(`${directory}/token`, 'second');
  await waitFor('the new token', async () => (await authToken?.()) === 'second');
  fs.rmSync(`${directory}/token`);
  const before = runs();
  await waitFor('a failed run', async () => (await authToken?.()) && runs() > before + 1);
  t.equal(await authToken?.(), 'second');
});

t.test('a command that prints no token is refused, and is not quoted', async (t) => {
  for (const [line, cause] of [
    ['echo secret; echo secret >&2; exit 3', 'ended with exit code 3'],
    ['true secret', 'printed a text that is empty'],
    ['echo secret words', 'printed a text that has spaces or characters that no token has'],
    [`echo '{"value":"secret"}'`, 'printed JSON, but must print only the token'],
    ['yes secret', 'printed too much for a token'],
  ] as const) {
    const message = `--auth-token-command: the command ${cause}; run it by hand to see why`;
    const read = () => readCredentials(inputOf({ 'auth-token-command': line }));
    t.throws(read, { message });
  }
  const both = inputOf({ 'auth-token-command': 'echo x', 'auth-token-file': 'x' });
  t.throws(() => readCredentials(both), /give either this or --auth-token-file/);
});

t.test('the variable reaches neither the token command nor a job with its own token', async (t) => {
  const line = 'echo "[$HOLDFAST_AUTH_TOKEN_COMMAND]$HOLDFAST_PROFILE"';
  const { authToken } = readCredentials(inputOf({}), { HOLDFAST_AUTH_TOKEN_COMMAND: line });
  t.equal(await authToken?.(), '[]none');
  for (const flag of ['auth-token-file', 'auth-token-command']) {
    const withheld = replacedVariables(inputOf({ [flag]: 'x' }));
    t.strictSame(withheld.slice(0, 2), ['HOLDFAST_AUTH_TOKEN', 'HOLDFAST_AUTH_TOKEN_COMMAND']);
  }
});
