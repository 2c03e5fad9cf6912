/** Preloaded into a command. It says whether the command first waits for its reader, or returns. */
const write = process.stdout.write.bind(process.stdout);

function report(what: string): void {
  clearInterval(timer);
  process.stdout.write = write;
  process.stderr.write(`${what}\n`);
}

const timer = setInterval(() => process.exitCode !== undefined && report('returned'), 50);
process.stdout.write = ((text: string, then?: () => void) => {
  if (then !== undefined) report('waiting');
  return write(text, then);
}) as typeof write;
