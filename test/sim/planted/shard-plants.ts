/**
 * Bugs in moves, routing, restores and the exchange of changes between shards. Each removes one
 * rule. Where a second rule would make that harmless, it removes both.
 */
import type { Plant } from './plants.js';

const COMMANDS = 'core/locks/commands/shards.ts';
const ACQUIRE = 'core/locks/commands/acquire.ts';
const ROUTING = 'core/locks/shards/routing.ts';
const RESTORE = 'core/locks/snapshot/restored-state.ts';
const LAYOUT = 'schema/shards/layout.ts';
const REJOIN = 'ops/shards/rejoin.ts';
const MERGE = 'core/locks/sync/merge.ts';
const FORGET = 'core/locks/sync/forget.ts';
const START = 'core/locks/sync/start.ts';
const STORE_REFUSAL =
  'if (command.requestKind === RequestKind.Sequence) storeResult(state, command, outcome);';
const KEEP_ROWS = {
  file: RESTORE,
  find: 'from.tables.map(({ prefix }) => initialTable(prefix))',
  replace: 'from.tables',
};

const BUGS: readonly Plant[] = [
  {
    name: 'a slot in use is given away',
    theme: 'moves',
    checker: 'claims at the owner',
    file: COMMANDS,
    find: 'hasHashSlot(busy, hashSlot) || ',
    replace: '',
  },
  {
    name: 'the epoch is no token floor',
    theme: 'moves',
    checker: 'tokens',
    file: COMMANDS,
    find: 'const floor = isTaken ? epoch : 0;',
    replace: 'const floor = 0;',
  },
  {
    name: 'an older row replaces a newer one',
    theme: 'late rows',
    checker: 'one owner',
    file: COMMANDS,
    find: 'if (epoch <= ownership.epoch) return ownership;',
    replace: 'if (epoch === ownership.epoch) return ownership;',
  },
  {
    name: 'a source that cannot finish takes its slots back',
    theme: 'moves',
    checker: 'one owner',
    file: COMMANDS,
    find: 'let table = before;',
    replace:
      'let table = choice.count > 0 ? before : rewrite(before, hashSlotsOf(command), (each) =>' +
      ' each.previous === shards.self ? { ...each, owner: shards.self } : each);',
  },
  {
    name: 'the last revision of a lock ignores the epoch',
    theme: 'moves',
    checker: 'expected revisions',
    file: ROUTING,
    find: 'Math.max(here, shards.cellOf(Cell.Epoch, bytes, offset, length))',
    replace: 'here',
  },
  {
    name: 'rows are copied between shards with different prefixes',
    theme: 'layouts',
    checker: 'one owner',
    file: LAYOUT,
    find: '...tables.map(',
    replace: '...tables.slice(0, 1).map(',
    // The command also writes every prefix that it has read before it copies rows.
    also: [
      { file: 'ops/shards/reconcile.ts', find: '[...known, ...added]', replace: "['', ...added]" },
    ],
  },
  {
    name: 'a new owner sends no request on a detour',
    theme: 'retries',
    checker: 'one effect',
    file: COMMANDS,
    find: 'hasDetour ? state.now + detourMs : 0',
    replace: '0',
  },
  {
    name: 'ownership is checked before the request id',
    theme: 'retries',
    checker: 'one effect',
    file: ACQUIRE,
    find: '  enterSession(state, command);',
    replace:
      'if (!command.hasSession && redirectsCommand(state, command, outcome)) return;' +
      ' enterSession(state, command);',
  },
  {
    name: 'any shard confirms that it has checked an epoch',
    theme: 'retries',
    checker: 'one effect',
    file: ROUTING,
    find: '!isOwner && ownership.previous === shards.self',
    replace: '!isOwner',
  },
  {
    name: 'a slot moves on during its detour',
    theme: 'retries',
    checker: 'one effect',
    file: COMMANDS,
    find: 'ownership.previous === command.toShard ? 0 : ownership.detourUntil - state.now',
    replace: '0',
  },
  {
    name: 'WRONG_SHARD is stored for a free-form id',
    theme: 'moves',
    checker: 'independence',
    file: ACQUIRE,
    find: STORE_REFUSAL,
    replace: 'storeResult(state, command, outcome);',
  },
  {
    name: 'WRONG_SHARD is not stored for a sequence',
    theme: 'late rows',
    checker: 'one effect',
    file: ACQUIRE,
    find: STORE_REFUSAL,
    replace: '',
    // Admission also refuses the late copy, because its session has moved to a new connection.
    also: [
      {
        file: 'replica/write/admission.ts',
        find: 'if (state.attachments.isAttached(slot, number, connection)) return true;',
        replace: 'if (slot >= 0) return true;',
      },
    ],
  },
  {
    name: 'a restored shard serves what its backup owned',
    theme: 'restores',
    checker: 'one owner',
    ...KEEP_ROWS,
    also: [{ file: RESTORE, find: 'shards.isAttached = false;', replace: '' }],
  },
  {
    name: 'a rejoin leaves out the rows of one shard',
    theme: 'restores',
    checker: 'one owner',
    file: REJOIN,
    find: 'newestOwnership(all)',
    replace: 'newestOwnership(all.slice(0, -1))',
  },
  {
    name: 'a row from before a rejoin is accepted',
    theme: 'lost gives',
    checker: 'one owner',
    file: LAYOUT,
    find: 'each.state, each.cluster_id, each.base]',
    replace: 'each.state]',
  },
  {
    name: 'a slot is given away during the grace period',
    theme: 'restores',
    checker: 'safe deadline',
    file: COMMANDS,
    find: 'if (now < state.grantsFrom) return',
    replace: 'if (now < 0) return',
    // The command also waits for the end of the grace period.
    also: [
      {
        file: 'ops/shards/move.ts',
        find: 'await this.outwaitGrace(needed, timeLeft)',
        replace: 'await this.outwaitGrace([], timeLeft)',
      },
    ],
  },
  {
    name: 'a restored shard takes its token floor from its own backup',
    theme: 'restores',
    checker: 'tokens',
    file: COMMANDS,
    find: 'ShardsAction.Attached, base)',
    replace: 'ShardsAction.Attached)',
  },
  {
    name: 'the grace period runs from the restore',
    theme: 'restores',
    checker: 'safe deadline',
    file: COMMANDS,
    find: 'beginGrace(state, command.graceMs);',
    replace: '',
    also: [{ file: RESTORE, find: 'state.grantsFrom = 0;', replace: '' }],
  },
  {
    name: 'a restore keeps the rows of its backup',
    theme: 'lost gives',
    checker: 'tokens',
    ...KEEP_ROWS,
  },
  {
    name: 'a base ignores earlier rejoins',
    theme: 'restores',
    checker: 'tokens',
    file: REJOIN,
    find: 'baseAt(baseTime, set.shards, revisions)',
    replace: 'baseAt(baseTime, [], revisions)',
  },
  {
    name: 'a rejoin ignores the operator’s floor',
    theme: 'restores',
    checker: 'tokens',
    file: REJOIN,
    find: 'plan.revisionFloor ?? 0',
    replace: '0',
  },
  {
    name: 'a client has one sample of cluster time for all shards',
    theme: 'moves',
    checker: 'safe deadline',
    file: 'client/context.ts',
    find: '    client?: ClientContext,',
    replace: '    readonly client?: ClientContext,',
    also: [
      {
        file: 'client/context.ts',
        find: 'return this.#sample;',
        replace: 'return (this.client ?? this).#sample;',
      },
      {
        file: 'client/context.ts',
        find: 'this.#sample = sample;',
        replace: 'this.#sample = sample; this.client?.observe(sample);',
      },
    ],
  },
  {
    name: 'a move ends unrelated watches',
    theme: 'moves',
    checker: 'watch ends',
    file: 'replica/events/moved-watches.ts',
    find: 'if (lastMoveOf(state, topic) >= first) return true;',
    replace: 'if (first > 0) return true;',
  },
  {
    name: 'a watch goes on after its names have moved',
    theme: 'moves',
    checker: 'streams',
    file: 'replica/events/moved-watches.ts',
    find: '[...watches.all].filter(',
    replace: '[...watches.all].slice(0, 0).filter(',
  },
  {
    name: 'a client does not ask the others about a silent shard',
    theme: 'cut-off',
    checker: 'isolation',
    file: 'client/shards/map-cache.ts',
    find: 'if (nowMs < this.#nextSurveyMs) return;',
    replace: 'if (nowMs > 0) return;',
  },
  {
    name: 'a shard asks the others too seldom',
    theme: 'access',
    checker: 'made once',
    file: 'replica/sync/peer-link.ts',
    find: 'Math.min(SYNC_POLL_MS, 1.5 * this.pauseMs)',
    replace: '40 * SYNC_POLL_MS',
  },
  {
    name: 'a caller is not told of a shard that is silent',
    theme: 'access',
    checker: 'caller knows',
    file: 'client/shards/pending-shards.ts',
    find: 'return { status, pending };',
    replace: 'return { status, pending: pending.filter(({ answers }) => answers) };',
  },
  {
    name: 'the later of two concurrent writes wins',
    theme: 'access',
    checker: 'nothing comes back',
    file: 'core/locks/sync/fact-history.ts',
    find: 'left.filter((entry) => entry.isNarrowing).at(-1) ?? ',
    replace: '',
  },
  {
    name: 'a restore drops the narrowings that only its backup has',
    theme: 'restored access',
    checker: 'nothing comes back',
    file: START,
    find: 'if (!isInEffect && !outlastsName) continue;',
    replace: 'if (isInEffect || write.length > 0) continue;',
  },
  {
    name: 'what a revoked token has granted is kept',
    theme: 'access',
    checker: 'spreads nothing',
    file: MERGE,
    find: '[...authority, ...parentsOf',
    replace: '[...authority.slice(0, 0), ...parentsOf',
  },
  {
    name: 'a restored shard passes on the grants of its backup',
    theme: 'restored access',
    checker: 'spreads nothing',
    file: START,
    find: 'const isInEffect = isNarrowing(write) && ',
    replace: 'const isInEffect = ',
    // The assertion would end the node before the checker sees the grant.
    also: [{ file: START, find: 'given.every(isNarrowing)', replace: 'given.length > 0' }],
  },
  {
    name: 'changes are taken only from main',
    theme: 'access',
    checker: 'no shard is special',
    file: 'replica/sync/shard-sync.ts',
    find: 'if (nowMs >= link.dueMs) this.poll',
    replace:
      'const isViaMain = shard.number * machine.shards.self === 0 ||' +
      ' !syncOf(machine.access).isOn;' +
      ' if (isViaMain && nowMs >= link.dueMs) this.poll',
  },
  {
    name: 'copies of one request count as concurrent changes',
    theme: 'access',
    checker: 'made once',
    file: 'core/locks/sync/journal.ts',
    find: 'left.request === right.request && ',
    replace: 'left.request === right.content && ',
  },
  // The last three bring back the rules of feature level 10.
  {
    name: 'a request is forgotten with its change',
    theme: 'access',
    checker: 'nothing comes back',
    file: FORGET,
    find: 'if (isSyncV2(state)) yield* rememberChanges',
    replace: 'if (!isSyncV2(state)) yield* rememberChanges',
  },
  {
    name: 'a revocation does not know what its copy has seen',
    theme: 'access',
    checker: 'made once',
    file: MERGE,
    find: 'isSharing ? copy.seen : {}',
    replace: 'isSharing ? {} : {}',
  },
  {
    name: 'changes are forgotten only when every later one has seen them',
    theme: 'access',
    checker: 'journal shrinks',
    file: FORGET,
    find: 'if (!isSyncV2(state)) {',
    replace: 'if (state.featureLevel > 0) {',
  },
];

export const SHARD_PLANTS: readonly Plant[] = BUGS.map((bug) => ({
  ...bug,
  name: `shards: ${bug.name}`,
  scenario: 'shards',
}));
