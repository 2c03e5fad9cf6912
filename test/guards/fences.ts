/** Made-up fences of one lock, and the patterns of their refusals. */
import type { Fence } from '../../src/guards/fence.js';

export const LOCK = 'counter';
/** The refusal of a write under a shared fence. */
export const NEEDS_EXCLUSIVE = { code: 'BAD_REQUEST', message: /needs an exclusive fence/ };

export function writer(token: number, lock = LOCK): Fence {
  return { lock, token };
}

export function reader(token: number, lock = LOCK): Fence {
  return { lock, token, kind: 'shared' };
}

export function staleBelow(seen: number) {
  return { code: 'STALE_TOKEN', seen };
}
