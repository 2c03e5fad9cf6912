/** Limits and shortages that a client meets while it has a lease, a watch and a standby. */
import { NotApplicable, type Scenario, type Scene } from '../scene.js';
import { QUOTAS, RULES, SETTINGS } from '../shortages/cluster-limits.js';
import { processShortages } from '../shortages/process-limits.js';
import { type Shortage, ShortageRun } from '../shortages/shortage.js';

function scenario(id: string, what: string, of: (scene: Scene) => readonly Shortage[]): Scenario {
  return {
    id,
    rule: `${what} leaves no trace once it is lifted`,
    isSecured: true,
    isExclusive: true,
    passesTime: true,
    async run(scene) {
      scene.needs('standby');
      if (of(scene).length === 0) throw new NotApplicable('no such shortage can be made here');
      await new ShortageRun(scene).through(of(scene));
    },
  };
}

export const SHORTAGES: readonly Scenario[] = [
  scenario('shortage-quotas', 'each quota', () => QUOTAS),
  scenario('shortage-settings', 'each bound of the cluster', () => SETTINGS),
  scenario('shortage-rules', 'each rule on names', () => RULES),
  scenario('shortage-process', 'a lack of memory, threads or files', processShortages),
];
