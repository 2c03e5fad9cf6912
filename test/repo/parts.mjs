/** Divides the runner's jobs into parts of about equal time, so that machines can share a run. */

/** The time of a job for which the table has none. */
const SHORT_JOB_SECONDS = 2;

/**
 * The jobs of the part `K/N`, in their given order. The division depends only on the jobs' names
 * and seconds, so N machines run each job exactly once. Throws for a malformed or empty part.
 */
export function partOf(jobs, text) {
  const [, number, count] = (/^([1-9]\d*)\/([1-9]\d*)$/.exec(text) ?? []).map(Number);
  if (!(number <= count)) {
    throw new Error(`--part is "${text}"; give K/N with K from 1 to N, such as 1/2`);
  }
  if (count > jobs.length) {
    throw new Error(`--part is ${text}, but there are fewer jobs than parts: ${jobs.length}`);
  }
  const secondsOf = (job) => job.seconds || SHORT_JOB_SECONDS;
  const longestFirst = (a, b) => secondsOf(b) - secondsOf(a) || (a.name < b.name ? -1 : 1);
  const totals = Array(count).fill(0);
  const chosen = new Set();
  for (const job of jobs.toSorted(longestFirst)) {
    const shortest = totals.indexOf(Math.min(...totals));
    totals[shortest] += secondsOf(job);
    if (shortest === number - 1) chosen.add(job);
  }
  return jobs.filter((job) => chosen.has(job));
}
