/** Makes `console.log` show the state of a handle, whose fields are private. */
import { type InspectOptions, inspect } from 'node:util';

/** List no secret: a lease id permits a release, and logs are widely read. */
export function showInLogs<Handle extends object>(
  { prototype }: { readonly prototype: Handle },
  keys: readonly (keyof Handle)[],
): void {
  function show(this: Handle, _depth: number, options: InspectOptions): string {
    const fields = Object.fromEntries(keys.map((key) => [key, this[key]]));
    return `${this.constructor.name} ${inspect(fields, options)}`;
  }
  Object.defineProperty(prototype, inspect.custom, { value: show });
}
