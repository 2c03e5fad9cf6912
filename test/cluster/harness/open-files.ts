/** Runs a process with a low limit on open files. */

/** The prefix of a command that may open only this many files. */
export function withOpenFiles(limit: number): string[] {
  return ['sh', '-c', `ulimit -n ${limit} && exec "$@"`, 'sh'];
}
