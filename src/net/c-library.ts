/** Calls the C library for what Node does not offer, through the optional package koffi. */
import type { LibraryHandle } from 'koffi';

/** Resolves with the functions of this process, or with the reason why koffi does not load. */
export async function loadCLibrary(): Promise<LibraryHandle | string> {
  try {
    const { default: koffi } = await import('koffi');
    return koffi.load(null);
  } catch (error) {
    return `the package koffi does not load (${(error as Error).message.split('\n')[0]})`;
  }
}
