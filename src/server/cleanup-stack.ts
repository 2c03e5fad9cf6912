/** Releases resources in reverse order of creation, each of them once. */

export class CleanupStack {
  private readonly undos: (() => unknown)[] = [];

  add(undo: () => unknown): void {
    this.undos.push(undo);
  }

  /** Waits for each cleanup before it starts the next. */
  async close(): Promise<void> {
    while (this.undos.length > 0) await this.undos.pop()?.();
  }

  /** For synchronous cleanups, as at process exit. Runs all of them, and returns their errors. */
  runAll(): unknown[] {
    const errors: unknown[] = [];
    while (this.undos.length > 0) {
      try {
        this.undos.pop()?.();
      } catch (error) {
        errors.push(error);
      }
    }
    return errors;
  }
}
