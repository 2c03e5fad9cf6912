/** Says how far the other shards have this shard's configuration, from the replicated records. */
import { textBytes } from '../../collections/byte-text.js';
import {
  isInEffect,
  otherShards,
  peerOf,
  syncOf,
  takesPart,
} from '../../core/locks/sync/sync-state.js';
import { shardName } from '../../schema/shards/layout.js';
import type { PeerSync, SyncStatus } from '../../views/sync-status.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { Rights } from '../connections/rights.js';
import { SYNC_NAMES_MAX } from '../limits.js';
import type { ReadContext } from './context.js';
import { estimatedClockMs } from './node-report.js';

/** `token/0123…` becomes `token 0123…`, or only `token` for a caller that may not see names. */
export function recordName(key: string, showsNames = true): string {
  const kind = key.slice(0, key.indexOf('/'));
  const name = showsNames ? decodeText(textBytes(key.slice(kind.length + 1))) : '';
  return kind === 'open' ? 'authentication' : `${kind} ${name}`.trimEnd();
}

/** Without `status`, a caller learns only what it needs to wait for a change of its own. */
export function readSyncStatus(state: ReadContext, rights: Rights): SyncStatus {
  const { machine } = state;
  const { access, shards } = machine;
  const { isOn, position, conflicts } = syncOf(access);
  const nowMs = estimatedClockMs(state);
  const showsNames = rights.has('auth');
  const showsDetail = showsNames || rights.has('status');
  const namesOf = (keys: readonly string[]): string[] => {
    const names = showsDetail ? keys.map((key) => recordName(key, showsNames)) : [];
    return [...new Set(names)].slice(0, SYNC_NAMES_MAX);
  };
  const journal = [...access.all('change').values()].sort((a, b) => a.position - b.position);
  const peers = (takesPart(machine) ? otherShards(machine) : []).map((shard): PeerSync => {
    const peer = peerOf(machine, shard);
    const lacked = journal.filter(({ change }) => !isInEffect(change, peer?.state));
    const keys = [...new Set(lacked.flatMap(({ change }) => change.writes.map(([key]) => key)))];
    const sinceMs = Math.min(lacked[0]?.at ?? nowMs, peer?.differingSince || nowMs);
    const count = keys.length + (peer?.differingCount ?? 0);
    return {
      shard: shard.name,
      answers: peer === undefined || peer.contact === 'ok',
      syncing: peer?.state?.isOn === true,
      has_position: (lacked[0]?.position ?? position + 1) - 1,
      fault: (showsDetail && peer?.fault) || null,
      differs_ms: showsDetail ? nowMs - sinceMs : 0,
      differing: showsDetail ? count : 0,
      records: namesOf([...(peer?.differing ?? []), ...keys.slice(0, 4 * SYNC_NAMES_MAX)]),
      needs_choice: (peer?.differingCount ?? 0) > 0,
    };
  });
  return {
    shard: shardName(shards, shards.self),
    syncing: isOn && takesPart(machine),
    position,
    peers,
    conflicts: (showsDetail ? conflicts : []).map(({ cause, shard, principal, keys, at }) => ({
      cause,
      made_in: shard,
      made_by: showsNames ? principal : null,
      records: namesOf(keys),
      age_ms: nowMs - at,
    })),
  };
}
