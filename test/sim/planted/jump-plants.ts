/** Bugs to plant in the jump of the revision counter at elections. */
import type { Plant } from './plants.js';

export const JUMP_PLANTS: readonly Plant[] = [
  {
    name: 'jumps: a new leader does not jump',
    checker: 'jumps',
    file: 'replica/members/open-term.ts',
    find: 'proposeNoOp(state, hasJump ? floor : 0);',
    replace: 'proposeNoOp(state, hasJump ? 0 * floor : 0);',
  },
  {
    name: 'jumps: the level rises without a jump',
    checker: 'jumps',
    file: 'replica/members/feature-level.ts',
    find: 'proposeLevel(state, level, floor);',
    replace: 'proposeLevel(state, level, 0 * floor);',
  },
  {
    name: 'jumps: the fastest clock counts',
    checker: 'jumps',
    file: 'replica/members/voter-clocks.ts',
    find: 'return { unixMs: least,',
    replace: 'return { unixMs: falling[0] ?? least,',
  },
  {
    name: 'jumps: a slow clock lowers the counter',
    file: 'core/locks/revision-jump.ts',
    find: 'if (floor <= before) return;',
    replace: 'if (floor === 0) return;',
  },
];
