/**
 * Runs one drill on a fresh cluster in a temporary directory, and restarts any nodes that the
 * scenario left down.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { CleanupStack } from '../../server/cleanup-stack.js';
import type { Drill } from './drill.js';
import { DrillCluster } from './drill-cluster.js';
import type { RecoveryRecord } from './record.js';
import { runScenario } from './run-scenario.js';
import type { TestMode } from './test-mode.js';

export interface DrillOptions {
  readonly test: TestMode;
  /** Keeps the directory with the nodes' data and logs. */
  readonly isKept: boolean;
  readonly cleanup: CleanupStack;
}

/** A killed node may not have closed its files yet. */
const REMOVAL = { recursive: true, force: true, maxRetries: 10, retryDelay: 100 } as const;

/**
 * Runs a drill. Rejects with DRILL_NOT_PERMITTED if the machine does not allow it, and with
 * DRILL_FAILED if its cluster does not start. All other failures are in the record.
 */
export async function runDrill(drill: Drill, options: DrillOptions): Promise<RecoveryRecord> {
  const { test, isKept, cleanup } = options;
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-drill-'));
  let cluster: DrillCluster | null = null;
  try {
    if (!isKept) cleanup.add(() => rmSync(directory, REMOVAL));
    const isProtected = test !== 'unprotected';
    const { cluster: plan, disk } = drill.build?.(directory, isProtected) ?? {
      cluster: {},
      disk: null,
    };
    if (disk !== null) cleanup.add(() => disk.unmount());
    const started = await DrillCluster.start(directory, plan, (made) => {
      cluster = made;
      cleanup.add(() => made.killNow());
    });
    const { endpoints } = started;
    const scenarioRun = { drill, endpoints, directory, isKept, isOwn: true, test, cleanup };
    return await runScenario(scenarioRun, async (stage) => {
      try {
        await drill.play(stage, started, disk);
      } finally {
        disk?.empty();
        await started.repair();
      }
    });
  } finally {
    await (cluster as DrillCluster | null)?.close();
    cleanup.runAll();
  }
}
