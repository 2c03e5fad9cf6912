/**
 * Loaded with --import before a recorded `holdfast serve`. It notes in the trace what the node
 * acknowledges, before the acknowledgement leaves: each vote and append reply to a peer, and each
 * completed write that the node counts towards a majority.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { type Message, MessageKind } from '../../src/core/raft/message.js';
import type { Raft } from '../../src/core/raft/raft.js';
import type { PeerLinks } from '../../src/net/peers/peer-links.js';
import type { AppendRequest } from '../../src/replica/ports.js';
import type { LmdbLog } from '../../src/storage/log/log.js';
import type { LogReply } from '../../src/storage/log/protocol.js';
import { appendNote, type Fact } from './trace.js';

const { HOLDFAST_RECORD_TRACE: traceFile = '', HOLDFAST_RECORD_DISK: disk = '' } = process.env;
const [, program = '', command] = process.argv;

function note(fact: Fact): void {
  appendNote(traceFile, disk, fact);
}

/** Relative to the program, which may be a patched image. */
function load<Module>(file: string): Promise<Module> {
  return import(pathToFileURL(path.join(program, '../..', file)).href) as Promise<Module>;
}

function noteMessage({ kind, term, index, from, to, reject }: Message, raft?: Raft): void {
  if (reject) return;
  if (kind === MessageKind.Vote) note({ is: 'voted', term, votedFor: from });
  if (kind === MessageKind.VoteReply) note({ is: 'voted', term, votedFor: to });
  if (kind !== MessageKind.AppendReply && kind !== MessageKind.SnapshotReply) return;
  note({ is: 'voted', term, votedFor: 0 });
  // A later leader may already have replaced what a reply of an earlier term is about.
  if (term !== raft?.term) return;
  const isInLog = index > raft.baseIndex && index <= raft.lastIndex;
  note({ is: 'stored', index, term: isInLog ? raft.termAt(index) : 0 });
}

function watchPeers(links: PeerLinks, raft: Raft): void {
  let running: Raft | undefined;
  const { step } = raft;
  raft.step = function (this: Raft, message) {
    running = this;
    return step.call(this, message);
  };
  const { send } = links;
  links.send = function (this: PeerLinks, message) {
    // The scenario withholds a leader's entries to give it a tail that must be truncated.
    if (message.kind === MessageKind.Append && existsSync(`${traceFile}.withhold-${disk}`)) return;
    noteMessage(message, running);
    send.call(this, message);
  };
}

/** The first index that a request discards; infinite if it discards none. */
function discardedBy({ resetTo, truncateFrom }: AppendRequest): number {
  return resetTo === 0 ? truncateFrom || Number.POSITIVE_INFINITY : resetTo + 1;
}

function noteDurable(request: AppendRequest, later: readonly AppendRequest[]): void {
  if (request.hardState !== null) note({ is: 'voted', ...request.hardState });
  const last = request.entries.at(-1);
  if (last !== undefined && later.every((each) => last.index < discardedBy(each))) {
    note({ is: 'stored', index: last.index, term: last.term });
  }
  if (Number.isFinite(discardedBy(request))) note({ is: 'discarded' });
}

function watchLog(log: LmdbLog): void {
  const asked: AppendRequest[] = [];
  const { append, setEvents, storeBootstrapRecord } = log;
  log.append = function (this: LmdbLog, request) {
    const from = discardedBy(request);
    if (Number.isFinite(from)) note({ is: 'discarding', from, isInstall: request.resetTo !== 0 });
    const entries = request.entries.map((e) => [e.index, e.term, crc32(e.data)] as const);
    if (entries.length > 0) note({ is: 'appending', entries });
    asked.push({ ...request, entries: [...request.entries] });
    append.call(this, request);
  };
  log.setEvents = function (this: LmdbLog, events) {
    setEvents.call(this, {
      onRead: (readId, entries) => events.onRead(readId, entries),
      onDurable: (appendId) => {
        while (asked.length > 0 && asked[0]!.appendId <= appendId) {
          noteDurable(asked.shift()!, asked);
        }
        events.onDurable(appendId);
      },
    });
  };
  log.storeBootstrapRecord = async function (this: LmdbLog, record) {
    await storeBootstrapRecord.call(this, record);
    note({ is: 'bootstrapped' });
  };
}

if (isMainThread && command === 'serve') {
  const { PeerLinks: Links } = await load<{ PeerLinks: typeof PeerLinks }>(
    'net/peers/peer-links.js',
  );
  const { Raft: Core } = await load<{ Raft: typeof Raft }>('core/raft/raft.js');
  const { LmdbLog: Log } = await load<{ LmdbLog: typeof LmdbLog }>('storage/log/log.js');
  watchPeers(Links.prototype, Core.prototype);
  watchLog(Log.prototype);
  process.on('worker', (worker) => {
    worker.on('message', (reply: LogReply | null) => {
      if (typeof reply !== 'object' || reply?.kind !== 'opened') return;
      note({ is: 'opened', diskId: Buffer.from(reply.diskId).toString('hex') });
    });
  });
}
