/**
 * The page's state in the URL's fragment, such as `#/locks?sort=age&lock=jobs%2Fnightly`. A
 * fragment needs no route on the node, and works below any path prefix.
 */
import { useEffect, useState } from 'preact/hooks';
import { browser } from './browser.js';
import { type Parameters, queryOf } from './node.js';

export interface Address {
  /** '' for the overview. */
  readonly view: string;
  readonly parameters: Readonly<Record<string, string>>;
}

function currentAddress(): Address {
  const [, view = '', query = ''] = /^#\/(\w*)\??(.*)$/s.exec(browser.location.hash) ?? [];
  return { view, parameters: Object.fromEntries(new URLSearchParams(query)) };
}

/** A link keeps the shard that the address names, unless `parameters` have another, or null. */
export function linkTo(view: string, parameters: Parameters = {}): string {
  const { shard = null } = currentAddress().parameters;
  return `#/${view}${queryOf({ shard, ...parameters })}`;
}

/** A link to `address` with some parameters changed. */
export function linkWith({ view, parameters }: Address, changes: Parameters): string {
  return linkTo(view, { ...parameters, ...changes });
}

/** The parameters that lead to the first page of a listing whose cursor is the parameter `name`. */
export function firstPageOf(name: string): Parameters {
  return { [name]: null, [`${name}-earlier`]: null };
}

/**
 * The links of a listing that the API reads only forwards. The address keeps the cursors of the
 * earlier pages, one on each line.
 */
export function pageLinks(
  address: Address,
  name: string,
  next: string | null | undefined,
): Record<'First' | 'Previous' | 'Next', string | null> {
  const { [name]: cursor = '', [`${name}-earlier`]: lines = '' } = address.parameters;
  const cursors = cursor === '' ? [] : [...lines.split('\n').filter(Boolean), cursor];
  const linkAt = (path: readonly string[]): string =>
    linkWith(address, {
      [name]: path.at(-1) ?? null,
      [`${name}-earlier`]: path.slice(0, -1).join('\n'),
    });
  return {
    First: cursor === '' ? null : linkAt([]),
    Previous: cursor === '' ? null : linkAt(cursors.slice(0, -1)),
    Next: next ? linkAt([...cursors, next]) : null,
  };
}

/** What the search box holds, without the spaces that often come with pasted text. */
export function searchTextOf({ parameters }: Address): string {
  return parameters['q']?.trim() ?? '';
}

export function useAddress(): Address {
  const [address, setAddress] = useState(currentAddress);
  useEffect(() => {
    const follow = (): void => setAddress(currentAddress());
    browser.addEventListener('hashchange', follow);
    follow();
    return () => browser.removeEventListener('hashchange', follow);
  }, []);
  return address;
}

/** Goes to the current address with some parameters changed. */
export function goWith(changes: Parameters, history: 'push' | 'replace' = 'push'): void {
  const link = linkWith(currentAddress(), changes);
  if (history === 'push') browser.location.hash = link;
  else browser.location.replace(link);
}
