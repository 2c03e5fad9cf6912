/**
 * The rule of kubernetes.sh and of the chart's check. `npm run manifests` copies the function into
 * both, so it has no imports, and no single quote, which would end a string of the shell.
 *
 * The leader reports the `quorums`. If no leader answers, the rest errs on the safe side: of two
 * nodes without a link, only one counts.
 *
 * @type {(stopped: number[], cluster: { quorums?: number[][] | null | undefined, voters: number,
 *   faulty: number[], links: { from: number, to: number }[] }) => boolean}
 */
export function mayStop(stopped, { quorums, voters, faulty, links }) {
  if (quorums) return quorums.some((nodes) => !nodes.some((id) => stopped.includes(id)));
  const out = new Set([...stopped, ...faulty]);
  for (const { from, to } of links) if (!out.has(from)) out.add(to);
  return voters - out.size > voters / 2;
}
