/** `npm run conformance`: runs clients through the suite. */
import { Command, Option } from 'commander';
import { TestClock } from '../cluster/harness/test-clock.js';
import { buildAdapter, CLIENTS, type ClientName, LANGUAGES } from './adapters/build.js';
import { runPlanted } from './planted/run.js';
import { SCENARIOS, Suite, subjectOf } from './suite.js';
import { Teardown } from './teardown.js';

const ids = SCENARIOS.map(({ id }) => id);
const flags = new Command('npm run conformance --')
  .addOption(new Option('--client <name...>', `default: ${LANGUAGES}`).choices(CLIENTS))
  .addOption(new Option('--adapter <command>', 'the adapter of another client').conflicts('client'))
  .addOption(new Option('--scenario <id...>', 'default: all').choices(ids))
  .addOption(new Option('--planted', 'omit each safety rule in turn').conflicts('adapter'))
  .addOption(new Option('--real-time', 'wait for TTLs instead of skipping time'))
  .parse()
  .opts<{
    client?: ClientName[];
    adapter?: string;
    scenario?: string[];
    planted?: true;
    realTime?: true;
  }>();
const scenarios = SCENARIOS.filter(({ id }) => flags.scenario?.includes(id) ?? true);

async function check(suite: Suite, name: string, command: string[]): Promise<void> {
  const counts = { passed: 0, failed: 0, 'not applicable': 0 };
  await suite.runAll(await subjectOf(command), scenarios, ({ id, rule }, outcome) => {
    const { status, detail, seconds } = outcome;
    counts[status] += 1;
    console.log(
      `${status}  ${id} (${seconds.toFixed(1)} s): ${rule}${detail && `\n        ${detail}`}`,
    );
  });
  const totals = Object.entries(counts).map(([status, count]) => `${count} ${status}`);
  console.log(`${name}: ${totals.join(', ')}`);
  if (counts.failed > 0) process.exitCode = 1;
}

async function main(): Promise<void> {
  await using teardown = new Teardown();
  const clock = new TestClock(!flags.realTime && flags.adapter === undefined);
  const suite = new Suite(teardown, clock);
  if (flags.adapter !== undefined) {
    // With exec, the signals that pause the client reach it instead of the shell.
    return await check(suite, flags.adapter, ['sh', '-c', `exec ${flags.adapter}`]);
  }
  for (const language of flags.client ?? LANGUAGES) {
    if (!flags.planted) {
      await check(suite, language, await buildAdapter(language, teardown.directory(), { clock }));
    } else if (language === 'typescript') {
      console.log('typescript: its omissions are planted in the simulator, in test/sim/client');
    } else if (language !== 'python' && language !== 'go' && language !== 'java') {
      console.log(`${language}: omissions are planted only in python, go and java`);
    } else if (!(await runPlanted(suite, teardown, language, flags.scenario ?? ids))) {
      process.exitCode = 1;
    }
  }
}

await main();
