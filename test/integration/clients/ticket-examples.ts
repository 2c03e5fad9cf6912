/** Puts the Go and JavaScript examples of tickets through the same failures of a queue. */
import ts from 'typescript';
import type { Client, Lease } from '../../../src/client/index.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { goProgram } from './guide-examples.js';

/** Each line has a step, its result, how often the work has begun, and the state of the lock. */
export const TICKET_STEPS = `the queue is down: error 0 free
the job is queued: ok 0 held
a second delivery during the work: error 1 held
the work fails: error 1 free
a retry while another holds the lock: error 1 held
a retry: ok 2 free
a delivery after the work: ok 2 free
`;

const GO_STEPS = `step := func(name string, err error) {
	result, state := "ok", "free"
	if err != nil {
		result = "error"
	}
	if lock, err := client.Get(ctx, "exports/7"); err != nil {
		panic(err)
	} else if lock.Holder != nil {
		state = "held"
	}
	fmt.Println(name+":", result, runs, state)
}
request, cancel := context.WithCancel(ctx)
enqueue = func(context.Context, string, string) error { cancel(); return request.Err() }
step("the queue is down", startExport(request, client, "7"))
var ticket string
enqueue = func(_ context.Context, _, given string) error { ticket = given; return nil }
step("the job is queued", startExport(ctx, client, "7"))
deliver := func() error { return runExport(ctx, client, "7", ticket) }
writeExport = func(_ context.Context, _ string, lease *holdfast.Lease) error {
	if runs++; runs == 1 {
		step("a second delivery during the work", deliver())
		return errors.New("the disk is full")
	}
	return lease.Verify(ctx)
}
step("the work fails", deliver())
other, err := client.TryAcquire(ctx, "exports/7")
if err != nil {
	return err
}
step("a retry while another holds the lock", deliver())
other.Release(ctx)
step("a retry", deliver())
step("a delivery after the work", deliver())
return nil
`;
const GO_APPLICATION = `var runs int
var enqueue func(context.Context, string, string) error
var writeExport func(context.Context, string, *holdfast.Lease) error
func isExported(context.Context, string) (bool, error) { return runs > 1, nil }
`;

/** Returns a program that should print `TICKET_STEPS`. */
export function goTicketProgram(): string {
  const text = readPage('docs/examples/export-ticket.go');
  const example = text.slice(text.indexOf('func startExport'));
  return goProgram(GO_STEPS, `${GO_APPLICATION}${example}`);
}

/** Returns the functions of the example in Patterns, with `world` in place of its stand-ins. */
function functionsOfPatterns(world: object) {
  const blocks = codeBlocks(readPage('docs/guide/patterns.md'));
  const example = blocks.find(({ text }) => text.includes('function startExport'))?.text ?? '';
  const { outputText } = ts.transpileModule(/^async function.*^}$/ms.exec(example)?.[0] ?? '', {
    compilerOptions: { target: ts.ScriptTarget.ES2022 },
  });
  const body = `${outputText}; return { startExport, runExport };`;
  return new Function(...Object.keys(world), body)(...Object.values(world));
}

/** Should resolve with `TICKET_STEPS`. */
export async function runJavaScriptTickets(client: Client): Promise<string> {
  let [printed, runs, isDown] = ['', 0, true];
  let job: unknown;
  const step = async (name: string, call: Promise<void>): Promise<void> => {
    const result = await call.then(
      () => 'ok',
      () => 'error',
    );
    const { holder } = await client.get('exports/7');
    printed += `${name}: ${result} ${runs} ${holder ? 'held' : 'free'}\n`;
  };
  const { startExport, runExport } = functionsOfPatterns({
    client,
    isExported: async () => runs > 1,
    async enqueue(given: unknown) {
      if (isDown) throw new Error('the queue is down');
      job = given;
    },
    async writeExport(_order: number, lease: Lease) {
      runs += 1;
      await lease.renew();
      if (runs > 1) return;
      await step('a second delivery during the work', runExport(job));
      throw new Error('the disk is full');
    },
  });
  await step('the queue is down', startExport(7));
  isDown = false;
  await step('the job is queued', startExport(7));
  await step('the work fails', runExport(job));
  await client.withLock('exports/7', () =>
    step('a retry while another holds the lock', runExport(job)),
  );
  await step('a retry', runExport(job));
  await step('a delivery after the work', runExport(job));
  return printed;
}
