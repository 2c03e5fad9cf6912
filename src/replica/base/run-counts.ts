/** Counts the operations that took the fast path, so that tests can show that they reached it. */
export class RunCounts {
  admitted = 0;
  applied = 0;

  /** @param isOn false if every operation must take the general path */
  constructor(readonly isOn: boolean) {}
}
