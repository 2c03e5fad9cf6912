/**
 * Lets `instanceof` recognize the objects of another copy of this package. A bundler such as
 * Next.js's makes several copies in one process, and a program shares one client among them.
 */

interface Class {
  readonly prototype: object;
}

/**
 * `name` must stay the same in every release. It is not read from the class, because a minifier
 * renames that. A brand gives no access to another copy's private fields.
 */
export function brand(branded: Class, name: string): void {
  const mark = Symbol.for(`holdfast.${name}`);
  function hasInstance(this: Class, value: unknown): boolean {
    if (typeof value !== 'object' || value === null) return false;
    // A subclass inherits this function, but not every marked object is one of its instances.
    if (this !== branded) return Object.prototype.isPrototypeOf.call(this.prototype, value);
    // Like the ordinary instanceof, this asks a proxy only for its prototype.
    const prototype: object | null = Object.getPrototypeOf(value);
    return prototype !== null && mark in prototype;
  }
  Object.defineProperty(branded.prototype, mark, { value: true });
  Object.defineProperty(branded, Symbol.hasInstance, { value: hasInstance });
}
