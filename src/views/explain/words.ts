/** Durations, counts and sentences as an explanation writes them. */
import { MS_PER_S } from '../../collections/units.js';

/** Formats a duration in ms, s, min, or h and min. */
export function durationOf(ms: number): string {
  if (ms < MS_PER_S) return `${Math.max(0, ms)} ms`;
  if (ms < 120 * MS_PER_S) return `${(ms / MS_PER_S).toFixed(1)} s`;
  const minutes = Math.round(ms / (60 * MS_PER_S));
  return minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** `1 reader`, `3 readers`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
