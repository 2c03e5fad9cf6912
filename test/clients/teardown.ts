/** Stands in for a tap test where the cluster harness is used outside of one. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { HarnessTest } from '../cluster/harness/cluster.js';

export class Teardown implements HarnessTest, AsyncDisposable {
  private readonly steps: (() => unknown)[] = [];

  teardown(step: () => unknown): void {
    this.steps.unshift(step);
  }

  /** The client is under test here, so the nodes' logs are never printed. */
  passing(): boolean {
    return true;
  }

  /** A scratch directory that is removed at the end. */
  directory(): string {
    const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-clients-'));
    this.teardown(() => rmSync(directory, { recursive: true, force: true }));
    return directory;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const step of this.steps.splice(0)) await step();
  }
}
