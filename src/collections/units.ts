/** Conversion factors between units of time and of size. */

export const MS_PER_S = 1_000;
export const US_PER_MS = 1_000;
export const US_PER_S = 1_000_000;
export const MIB = 1 << 20;
