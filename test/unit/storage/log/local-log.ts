/** The log thread's work on real files, on this thread and without its timer. */
import fs from 'node:fs';
import type { MasterKeys } from '../../../../src/storage/encryption/master-key.js';
import { dataFile } from '../../../../src/storage/log/environment.js';
import { GroupCommit } from '../../../../src/storage/log/group-commit.js';
import { planOpening } from '../../../../src/storage/log/log.js';
import { META } from '../../../../src/storage/log/meta-page.js';
import { openFiles } from '../../../../src/storage/log/opening.js';
import {
  type LogRequest,
  type OpenedLog,
  requestBytes,
  writeRequest,
} from '../../../../src/storage/log/protocol.js';
import type { RequestFields } from '../../../conformance/log-driver.js';

const ignore = (): void => undefined;
export const EVENTS = { beforeWrite: ignore, onDurable: ignore, onRead: ignore, onDone: ignore };

export interface LocalLog {
  readonly found: OpenedLog;
  ask(request: LogRequest): unknown;
  /** Returns when the request is acknowledged. */
  append(fields: RequestFields): void;
  /** Closes the files without another write, as a kill does. */
  abandon(): void;
}

/** Opens a directory that has a `log/`. */
export function openLocal(
  directory: string,
  masterKeys: MasterKeys | null = null,
  segmentBytesMax = 1 << 20,
): LocalLog {
  const { plan } = planOpening({ directory, nodeId: 1, masterKeys, segmentBytesMax });
  const { state, log, found } = openFiles(plan, { ...EVENTS, onNote: ignore, onProgress: ignore });
  const queue: LogRequest[] = [];
  const source = { next: () => queue.shift() ?? null, release: ignore };
  const group = new GroupCommit(source, EVENTS, state, log);
  const ask = (request: LogRequest): unknown => queue.push(request) && group.run();
  const append = (fields: RequestFields): void => {
    const none = { resetTo: 0, truncateFrom: 0, entries: [], hardState: null, commitIndex: 0 };
    const request = { ...none, ...fields, appendId: 1 };
    const bytes = new Uint8Array(requestBytes(request));
    writeRequest(bytes, new DataView(bytes.buffer), 0, request);
    ask(bytes.buffer);
  };
  const abandon = (): void => {
    log.close();
    state.close();
  };
  return { found, ask, append, abandon };
}

/** True if the environment's file ends before the last page that a meta page names. */
export function isShort(environment: string): boolean {
  const bytes = fs.readFileSync(dataFile(environment));
  const pageBytes = bytes.readUInt32LE(META.pageBytes);
  const lastPages = [0, pageBytes].map((at) => bytes.readUInt32LE(at + META.lastPage));
  return bytes.length < (Math.max(...lastPages) + 1) * pageBytes;
}
