/**
 * Helpers for drill tests: reading drill records, and a temporary directory that a drill must leave
 * empty.
 */

/** What tests look at in a record. */
export interface DrillRecord {
  readonly drill: string;
  readonly lock: string;
  readonly complete: boolean;
  readonly operation_id: string;
  readonly service: { readonly not_back: readonly string[] };
  readonly reconciliation: { readonly faults: readonly string[] };
  readonly checks: readonly { readonly what: string; readonly kept: boolean }[];
  readonly story: readonly { readonly what: string }[];
  readonly events: readonly { readonly type: string; readonly request_id: string | null }[];
}

/** What a scratch directory uses of a tap test. */
interface DirectoryTest {
  testdir(content: Record<string, never>): string;
}

/** The records that `drill --json` printed. */
export function recordsIn(out: string): DrillRecord[] {
  const lines = out.split('\n').filter(Boolean);
  return lines.map((line) => JSON.parse(line) as DrillRecord);
}

/** A directory of its own for what a drill puts into the temporary directory. */
export function scratch(test: DirectoryTest) {
  const directory = test.testdir({});
  return { directory, environment: { TMPDIR: directory } };
}
