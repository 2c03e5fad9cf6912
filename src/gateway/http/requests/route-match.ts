/**
 * Matches a path to a route. A `{parameter}` matches any non-empty segment and is percent-decoded.
 */

import type { Route } from '../api/route.js';
import { ROUTES } from '../api/routes.js';

/** A route and its path parameter, or the methods that the path supports. */
export interface Match {
  readonly route: Route | null;
  readonly subject: string;
  /** When `route` is null: empty for an unknown path. */
  readonly allowed: readonly string[];
  /** True when the path parameter does not decode to valid UTF-8. */
  readonly isBroken: boolean;
}

interface Pattern {
  readonly route: Route;
  readonly method: string;
  /** The path up to its `{parameter}`, or all of it. */
  readonly before: string;
  /** The path after its `{parameter}`; null if it has none. */
  readonly after: string | null;
}

const NO_METHODS: readonly string[] = [];

function slashesIn(path: string): number {
  let count = 0;
  for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1)) count += 1;
  return count;
}

function patternsBySlashes(): ReadonlyMap<number, readonly Pattern[]> {
  const bySlashes = new Map<number, Pattern[]>();
  for (const route of ROUTES) {
    const [before = '', after = null] = route.path.split(/\{\w+\}/);
    const slashes = slashesIn(route.path);
    const known = bySlashes.get(slashes) ?? [];
    bySlashes.set(slashes, known);
    known.push({ route, method: route.method, before, after });
  }
  return bySlashes;
}

const PATTERNS = patternsBySlashes();

/** The path has as many slashes as the pattern, so its parameter cannot contain one. */
function isMatch({ before, after }: Pattern, path: string): boolean {
  if (after === null) return path === before;
  const hasParameter = path.length > before.length + after.length;
  return hasParameter && path.startsWith(before) && path.endsWith(after);
}

export function matchRoute(method: string, path: string): Match {
  const patterns = PATTERNS.get(slashesIn(path)) ?? [];
  for (const pattern of patterns) {
    if (pattern.method !== method || !isMatch(pattern, path)) continue;
    const { route, before, after } = pattern;
    const subject = decode(path.slice(before.length, path.length - (after?.length ?? 0)));
    return { route, subject: subject ?? '', allowed: NO_METHODS, isBroken: subject === null };
  }
  const allowed = patterns.filter((each) => isMatch(each, path)).map((each) => each.method);
  return { route: null, subject: '', allowed, isBroken: false };
}

function decode(text: string): string | null {
  // Invalid UTF-8 decodes to U+FFFD, which would make different names equal.
  if (text.includes('\ufffd')) return null;
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    return null; // the error response names the parameter
  }
}
