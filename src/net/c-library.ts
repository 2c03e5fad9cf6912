/** Calls the C library for what Node does not offer, through the optional package koffi. */
import type { LibraryHandle } from 'koffi';

export type { LibraryHandle };

/** Resolves with the functions of this process, or with the reason why koffi does not load. */
export async function loadCLibrary(): Promise<LibraryHandle | string> {
  try {
    const { default: koffi } = await import('koffi');
    return koffi.load(null);
  } catch (error) {
    return `the package koffi does not load (${(error as Error).message.split('\n')[0]})`;
  }
}

/** Declares a function without parameters that returns a struct of `size_t` fields. */
export async function sizesFunction(
  library: LibraryHandle,
  name: string,
  fields: readonly string[],
): Promise<ReturnType<LibraryHandle['func']>> {
  const { default: koffi } = await import('koffi');
  const result = koffi.struct(Object.fromEntries(fields.map((field) => [field, 'size_t'])));
  return library.func(name, result, []);
}
