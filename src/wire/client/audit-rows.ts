/** Builds audit rows: each event with the operation that caused it, decoded from its entry. */

import { hexOf } from '../../collections/bytes.js';
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import { Command, PRINCIPAL_CLUSTER } from '../../core/locks/command.js';
import { TRACE_ID_BYTES } from '../../limits.js';
import { CommandKind, commandRow, isAccessChange } from '../../schema/commands.js';
import { isPresent, RequestKind } from '../../schema/flat-fields.js';
import { NOT_AFTER } from '../../schema/not-after.js';
import type { IdWords, Reading } from '../../schema/rows/define.js';
import { AUDIT_ROW } from '../../schema/rows/event-rows.js';
import { EntryReader, wallTimeOf } from '../disk/entry.js';
import { copyOf } from '../msgpack/copy.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';
import type { AuditedEvent, AuditRow } from './audit.js';
import { decodeOperation } from './operation.js';
import { packPartial } from './rows.js';

type AuditReading = Reading<typeof AUDIT_ROW>;

/** The row has these elsewhere, except the last two, which can be too long for one. */
const NOT_IN_DETAIL = new Set([
  'actor',
  'reason',
  'caller',
  'code',
  'name',
  'refusals',
  'administrators',
  'jwks',
]);
const STRICT = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes valid UTF-8, and returns other bytes unchanged. */
function textOrBytes(bytes: Uint8Array): string | Uint8Array {
  try {
    return STRICT.decode(bytes);
  } catch {
    return bytes;
  }
}

/** Builds audit rows entry by entry. It is fastest when an entry's events come in order. */
export class AuditRows {
  private readonly reader = new EntryReader();
  private readonly command = new Command();
  private data: Uint8Array = new Uint8Array(0);
  private index = 0;
  /** Position of the reader's current operation. */
  private position = -1;
  /** The range of the operation before it. */
  private previous: readonly [number, number] | null = null;
  private readonly sender = new Command();

  /** Opens the committed entry at `index`, unless it is already open. */
  open(index: number, data: Uint8Array): void {
    if (index === this.index) return;
    if (!this.reader.open(data)) throw new Error(`audit: entry ${index} is not well formed`);
    this.index = index;
    this.data = data;
    this.position = -1;
  }

  /** The row of an event of the open entry. `name` is valid UTF-8. */
  row(event: AuditedEvent, name: Uint8Array): AuditRow {
    const { revision, kind, token, place, cause, principal } = event;
    const wallTimeMs = wallTimeOf(this.data);
    const options = wallTimeMs === 0 ? event.options : { ...event.options, wallTimeMs };
    const shown = { revision, kind, name, token, place, cause, principal, options };
    const entry = { clusterTime: this.reader.stampMs, logIndex: this.index };
    return packPartial(AUDIT_ROW, Object.assign(shown, entry, this.causeAt(event.position)));
  }

  private causeAt(position: number): Partial<AuditReading> {
    if (position < 0) return { actor: PRINCIPAL_CLUSTER };
    const { reader, command, data } = this;
    if (position < this.position) {
      reader.open(data);
      this.position = -1;
    }
    while (this.position < position) {
      this.previous = this.position < 0 ? null : [reader.start, reader.end];
      if (!reader.next()) throw new Error(`audit: entry ${this.index} ends before ${position}`);
      this.position += 1;
    }
    if (decodeOperation(data, reader.start, reader.end, command) !== 0) {
      throw new Error(`audit: operation ${position} of entry ${this.index} does not decode`);
    }
    const { kind, refusals, traceOffset } = command;
    return {
      actor: kind === CommandKind.Note ? command.caller : reader.principal,
      commandNumber: kind,
      request: requestOf(command),
      sessionId: sessionOf(command),
      traceId: traceOffset < 0 ? null : copyOf(data, traceOffset, traceOffset + TRACE_ID_BYTES),
      askedBy:
        textAt(data, command.actorOffset, command.actorBytes) ??
        textAt(data, command.guardOffset, command.guardBytes),
      reason: textAt(data, command.reasonOffset, command.reasonBytes),
      refusals: refusals < 0 ? null : refusals,
      detail: this.detail(),
    };
  }

  /** For a note, or a change of the access state or the map: its fields, and its Sender's. */
  private detail(): AuditReading['detail'] {
    const { command, sender, previous, data } = this;
    const row = commandRow(command.kind);
    if (command.kind === CommandKind.Note || row?.verb === 'shards') return detailOf(command);
    if (row === undefined || !isAccessChange(row)) return null;
    const isDecoded = previous !== null && decodeOperation(data, ...previous, sender) === 0;
    const hasSender = isDecoded && sender.kind === CommandKind.Sender;
    return { ...detailOf(command), ...(hasSender && detailOf(sender)) };
  }
}

/** A command's fields, by their names in HTTP. */
function detailOf(command: Command): Record<string, PackValue> {
  const detail: Record<string, PackValue> = {};
  for (const layout of command.fields) {
    const { name, json, type } = layout.field;
    if (layout.field === NOT_AFTER) continue;
    if (json === null || NOT_IN_DETAIL.has(name) || !isPresent(command, layout)) continue;
    const [first = 0, second = 0] = layout.names.map((property) =>
      Number(Reflect.get(command, property)),
    );
    if (type === 'text') detail[json] = textAt(command.bytes, first, second);
    else detail[json] = type === 'bool' ? first !== 0 : first;
  }
  const { bytes, tokenHashOffset: at } = command;
  if (at >= 0) detail['token_id'] = hexOf(bytes.subarray(at, at + TOKEN_ID_DIGITS / 2));
  return detail;
}

/** The text of an already validated range; null if the field is absent. */
function textAt(bytes: Uint8Array, offset: number, length: number): string | null {
  return offset < 0 ? null : decodeText(bytes.subarray(offset, offset + length));
}

function requestOf(command: Command): AuditReading['request'] {
  if (command.requestKind === RequestKind.Sequence) return command.sequence;
  if (command.requestKind === RequestKind.None) return null;
  const { bytes, requestOffset, requestBytes } = command;
  return textOrBytes(copyOf(bytes, requestOffset, requestOffset + requestBytes));
}

/** The requesting session, or the session that an operator ended. */
function sessionOf(command: Command): IdWords | null {
  if (command.kind === CommandKind.ExpireSession) {
    return [command.target0, command.target1, command.target2, command.target3];
  }
  if (!command.hasSession) return null;
  return [command.session0, command.session1, command.session2, command.session3];
}
