/** Builds audit rows: each event with the operation that caused it, decoded from its entry. */

import { hexOf } from '../../collections/bytes.js';
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import { Command, PRINCIPAL_CLUSTER } from '../../core/locks/command.js';
import { TRACE_ID_BYTES } from '../../limits.js';
import { FEATURE_LEVEL_ACCESS } from '../../schema/access-commands.js';
import { CommandKind, commandRow } from '../../schema/commands.js';
import { isPresent, RequestKind } from '../../schema/slots.js';
import { EntryReader } from '../disk/entry.js';
import { copyOf } from '../msgpack/copy.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';
import { AUDIT_ROW, type AuditedEvent, type AuditRow, idOf } from './audit.js';
import { decodeOperation } from './operation.js';
import { withOptions } from './terms.js';

/** The row has these elsewhere, except `administrators`, which can be too long for one. */
const NOT_IN_DETAIL = new Set([
  'actor',
  'reason',
  'caller',
  'code',
  'name',
  'refusals',
  'administrators',
]);
const STRICT = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes valid UTF-8, and returns other bytes unchanged. */
function textOrBytes(bytes: Uint8Array): PackValue {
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
    const { revision, kind, token, place, cause, principal, position } = event;
    const { stampMs } = this.reader;
    const head = [revision, kind, decodeText(name), token, place, cause, principal, stampMs];
    const row = [...head, this.index, ...this.causeAt(position)];
    while (event.options && row.length < AUDIT_ROW.options) row.push(null);
    return withOptions(row, event.options);
  }

  /** actor, command, request, session, trace, asked_by, reason, refusals */
  private causeAt(position: number): PackValue[] {
    if (position < 0) return [PRINCIPAL_CLUSTER, null, null, null, null, null, null, null];
    const { reader, command, data } = this;
    if (position < this.position) {
      reader.open(data);
      this.position = -1;
    }
    while (this.position < position) {
      if (!reader.next()) throw new Error(`audit: entry ${this.index} ends before ${position}`);
      this.position += 1;
    }
    if (decodeOperation(data, reader.start, reader.end, command) !== 0) {
      throw new Error(`audit: operation ${position} of entry ${this.index} does not decode`);
    }
    const { kind } = command;
    const actor = kind === CommandKind.Note ? command.caller : reader.principal;
    const cause = [actor, kind, requestOf(command), sessionOf(command), this.trace()];
    return [...cause, ...attributionOf(command), ...detailOf(command)];
  }

  private trace(): PackValue {
    const { traceOffset } = this.command;
    return traceOffset < 0 ? null : copyOf(this.data, traceOffset, traceOffset + TRACE_ID_BYTES);
  }
}

/** asked_by, reason, refusals. For a guard's report, asked_by is the kind of guard. */
function attributionOf(command: Command): PackValue[] {
  const { bytes, refusals } = command;
  const actor = textAt(bytes, command.actorOffset, command.actorBytes);
  return [
    actor ?? textAt(bytes, command.guardOffset, command.guardBytes),
    textAt(bytes, command.reasonOffset, command.reasonBytes),
    refusals < 0 ? null : refusals,
  ];
}

/** For a change of the access state or a policy, or a note: its fields, by their names in HTTP. */
function detailOf(command: Command): PackValue[] {
  const { kind } = command;
  if (commandRow(kind)?.level !== FEATURE_LEVEL_ACCESS && kind !== CommandKind.PolicySet) return [];
  const detail: Record<string, PackValue> = {};
  for (const layout of command.fields) {
    const { name, json, type } = layout.field;
    if (json === null || NOT_IN_DETAIL.has(name) || !isPresent(command, layout)) continue;
    const [first = 0, second = 0] = layout.names.map((slot) => Number(Reflect.get(command, slot)));
    detail[json] = type === 'text' ? textAt(command.bytes, first, second) : first;
  }
  const { bytes, tokenHashOffset: at } = command;
  if (at >= 0) detail['token_id'] = hexOf(bytes.subarray(at, at + TOKEN_ID_DIGITS / 2));
  return [detail];
}

/** The text of an already validated range; null if the field is absent. */
function textAt(bytes: Uint8Array, offset: number, length: number): string | null {
  return offset < 0 ? null : decodeText(bytes.subarray(offset, offset + length));
}

function requestOf(command: Command): PackValue {
  if (command.requestKind === RequestKind.Sequence) return command.sequence;
  if (command.requestKind === RequestKind.None) return null;
  const { bytes, requestOffset, requestBytes } = command;
  return textOrBytes(copyOf(bytes, requestOffset, requestOffset + requestBytes));
}

/** The requesting session, or the session that an operator ended. */
function sessionOf(command: Command): PackValue {
  if (command.kind === CommandKind.ExpireSession) {
    return idOf(command.target0, command.target1, command.target2, command.target3);
  }
  if (!command.hasSession) return null;
  return idOf(command.session0, command.session1, command.session2, command.session3);
}
