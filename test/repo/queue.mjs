/** Runs all jobs from one queue, the longest first, so that no long job starts near the end. */

/**
 * Calls `run` for each job, `width` at a time, and then for those that run alone, one at a time.
 * `blockerOf(job)` is a promise while the job lacks something, such as a program that is being
 * installed, and otherwise undefined. Other jobs go ahead meanwhile.
 */
export async function runQueue(jobs, width, blockerOf, run) {
  const isAlone = ({ options }) => options.includes('alone');
  const queue = jobs.filter((job) => !isAlone(job)).sort((a, b) => b.seconds - a.seconds);
  const drain = async (waiting) => {
    while (waiting.length > 0) {
      const at = waiting.findIndex((job) => blockerOf(job) === undefined);
      if (at < 0) await Promise.race(waiting.map(blockerOf));
      else await run(waiting.splice(at, 1)[0]);
    }
  };
  await Promise.all(Array.from({ length: width }, () => drain(queue)));
  await drain(jobs.filter(isAlone));
}
