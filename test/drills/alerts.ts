/**
 * The alert rules on real failures: in each drill those fire that are for it, and no others.
 *
 * Five nodes are scraped while the drill is played; promtool then evaluates the rules over that.
 */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { DrillName } from '../../src/ops/drills/names.js';
import { findProgram } from '../integration/cluster/programs.js';
import { projectFile } from '../repo/paths.js';
import type { Scrapes } from './scrapes.js';

const PROMTOOL = process.env['HOLDFAST_PROMTOOL'] ?? findProgram('promtool', 'prometheus');
const RULES = projectFile('docs/monitoring/alerts.yml');

/** What each drill has to ring. */
const RINGS: Readonly<Record<DrillName, readonly string[]>> = {
  'paused-owner': ['HoldfastStaleWritesRefused'],
  'leader-change': ['HoldfastNodeDown'],
  'lost-lease': ['HoldfastStaleWritesRefused'],
  'watch-compacted': ['HoldfastNodeDown'],
  'forced-release': ['HoldfastStaleWritesRefused', 'HoldfastForcedRelease'],
  'lost-majority': ['HoldfastNoLeader', 'HoldfastNodeDown', 'HoldfastNodeNotReady'],
  'lost-zone': ['HoldfastNodeDown'],
  'full-disk': ['HoldfastDiskAlmostFull', 'HoldfastNodeDown'],
};
/**
 * These say that something takes long, or comes often: whether they ring where a drill does not
 * demand it depends on the machine.
 */
const OF_THE_MACHINE = new Set([
  'HoldfastNoLeader',
  'HoldfastNodeNotReady',
  'HoldfastElections',
  'HoldfastSlowDecisionsFast',
  'HoldfastSlowDecisionsSlow',
  'HoldfastUnknownOutcomes',
  'HoldfastDiskSlow',
  'HoldfastPeerLinkDown',
  'HoldfastMemberUnreached',
  'HoldfastNodeStalled',
  'HoldfastLeaderLinksSlow',
  'HoldfastEventLoopStalls',
]);
const RULE = /- alert: (\w+)/g;
const ALERTS = [...readFileSync(RULES, 'utf8').matchAll(RULE)].map(([, name = '']) => name);

const execute = promisify(execFile);

/** What promtool says of a file of rule tests. */
async function promtool(file: string): Promise<string> {
  try {
    return (await execute(PROMTOOL, ['test', 'rules', file])).stdout;
  } catch (error) {
    const { stdout, stderr } = error as { stdout: string; stderr: string };
    return stdout + stderr;
  }
}

/** promtool's verdict on whether the drill's alerts fired, and no others. Writes to `directory`. */
export function judgeAlerts(name: DrillName, scrapes: Scrapes, directory: string): Promise<string> {
  const rings = new Set(RINGS[name]);
  if (rings.has('HoldfastNodeDown')) scrapes.prolongOutages();
  const judged = ALERTS.filter((alert) => rings.has(alert) || !OF_THE_MACHINE.has(alert));
  const expected = new Map(judged.map((alert) => [alert, rings.has(alert)]));
  const file = path.join(directory, 'rule-test.yml');
  writeFileSync(file, scrapes.ruleTest(RULES, expected));
  return promtool(file);
}
