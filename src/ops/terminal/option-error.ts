/**
 * The error for a command line that cannot be used, and a collector of several.
 *
 * Its message begins with the flag. The CLI prints it as USAGE
 * and exits with status 64.
 */
export class OptionError extends Error {
  override readonly name = 'OptionError';
  readonly code = 'USAGE';
  /** The element of a list that is wrong, as it was given. */
  item: string | undefined;

  constructor(
    readonly option: string,
    readonly reason: string,
  ) {
    super(`${option}: ${reason}`);
  }
}

/** Collects the errors of independent checks, so that they can be reported together. */
export class OptionErrors {
  readonly all: OptionError[] = [];

  add(option: string, reason: string): void {
    this.all.push(new OptionError(option, reason));
  }

  /** The result of `parse`, or undefined if it throws an OptionError. */
  check<Value>(parse: () => Value, item?: string): Value | undefined {
    try {
      return parse();
    } catch (error) {
      if (!(error instanceof OptionError)) throw error;
      error.item ??= item;
      this.all.push(error);
      return undefined;
    }
  }

  /** The results for the items that `parse` accepts. */
  checkEach<Value>(items: readonly string[], parse: (item: string, at: number) => Value): Value[] {
    return items.flatMap((item, at) => this.check(() => [parse(item, at)], item) ?? []);
  }
}

/** Runs a parser that collects its errors, and throws the first. */
export function orFirstError<Value>(parse: (errors: OptionErrors) => Value): Value {
  const errors = new OptionErrors();
  const value = parse(errors);
  if (errors.all[0] !== undefined) throw errors.all[0];
  return value;
}
