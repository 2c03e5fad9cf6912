/** Rules that hold for every command of the schema, so also for one that is added later. */
import t from 'tap';
import { Command } from '../../../src/core/locks/command.js';
import { digestParameters } from '../../../src/core/locks/dedup/parameters.js';
import { MachineState } from '../../../src/core/locks/machine-state.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { COMMAND_ROWS, CommandKind, Commands } from '../../../src/schema/commands.js';
import { type CommandRow, type FieldRow, optional } from '../../../src/schema/define.js';
import { faultField } from '../../../src/schema/faults.js';
import { NOT_AFTER } from '../../../src/schema/not-after.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { attributionIn } from '../../../src/wire/client/audit.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { decodeOperation } from '../../../src/wire/client/operation.js';
import { decodeQuery, Query } from '../../../src/wire/client/query.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { packOurs } from '../wire/oracle.js';

const SESSION = new Uint8Array(16).fill(9);

/** A valid value of a field. Different variants give different values. */
function sample({ type, min, name }: FieldRow, variant: number): PackValue {
  if (type === 'uint') return min + variant;
  if (type === 'bool') return variant === 1;
  if (type === 'id') return new Uint8Array(16).fill(variant + 1);
  if (type === 'names') return [`name ${variant}`];
  if (type === 'array') return name === 'settings' ? [[1, variant]] : [variant + 1];
  return `text ${variant}`.padEnd(min, '.');
}

function smallest(row: CommandRow, more: Record<string, PackValue> = {}): PackValue[] {
  const given = row.fields.filter(({ isNeeded, name }) => isNeeded || name === row.oneOf?.[0]);
  const fields = Object.fromEntries(given.map((field) => [field.key, sample(field, 0)]));
  const session = row.session === 'needed' ? SESSION : null;
  return operationOf(row, { ...fields, ...more }, { request: 'id', session });
}

function digestOf(operation: readonly PackValue[]): string {
  const state = new MachineState(defaultSettings(), new Uint32Array(4), new Uint32Array(2));
  const command = new Command();
  const bytes = packOurs(operation);
  const fault = faultField(decodeOperation(bytes, 0, bytes.length, command));
  if (fault !== '') throw new Error(`${JSON.stringify(operation)} is rejected for ${fault}`);
  digestParameters(state, command);
  return `${state.parameters0} ${state.parameters1}`;
}

t.test('every field of a request changes its digest', async (t) => {
  for (const row of COMMAND_ROWS.filter(({ isLogged, isInternal }) => isLogged && !isInternal)) {
    for (const field of row.fields) {
      const cleared = field.name === row.oneOf?.[1] ? { [row.oneOf[0]]: null } : {};
      const digests = [1, 2].map((variant) =>
        digestOf(smallest(row, { ...cleared, [field.key]: sample(field, variant) })),
      );
      digests.push(digestOf(smallest(row)));
      // False is the same as absent, and some fields may be added to a request that is resent.
      const isAdded = ['accepts_hold_max', 'checked_epoch', 'lock_name', 'within'].includes(
        field.name,
      );
      const distinct = isAdded || field === NOT_AFTER ? 1 : field.type === 'bool' ? 2 : 3;
      t.equal(new Set(digests).size, distinct, `${row.name} ${field.name}`);
    }
  }
});

t.test('one element more than the schema has is rejected', async (t) => {
  for (const row of COMMAND_ROWS) {
    const operation = smallest(row);
    while (operation.length <= (row.isLogged ? 5 : 1) + row.fields.length) operation.push(null);
    const bytes = packOurs(operation);
    const fault = row.isLogged
      ? decodeOperation(bytes, 0, bytes.length, new Command())
      : decodeQuery(bytes, 0, bytes.length, new Query());
    t.equal(faultField(fault), 'fields', row.name);
    t.ok(row.fields.length <= 31, 'a bit for each field fits into a small integer');
  }
});

t.test('a field of a later level is sent only when it is given', async (t) => {
  const later = optional('later', 'uint', '', { level: 99 });
  const row = { ...Commands.Release, fields: [Commands.Release.fields[0], later] as const };
  const released = [CommandKind.Release, null, null, null, null, SESSION];
  t.strictSame(operationOf(row, { lease: SESSION }), released);
  t.strictSame(operationOf(row, { lease: SESSION, later: 0 }), [...released, 0]);
});

t.test('renewals, releases and operators are shed last over HTTP too', async (t) => {
  const reserved = ROUTES.filter(({ command }) => command?.priority === 'high').map(({ id }) => id);
  const leases = ['renew', 'release', 'cancel', 'proclaim', 'resign'];
  const others = ['session-renew', 'session-close', 'force-release', 'enable', 'expire-session'];
  for (const id of [...leases, ...others]) t.ok(reserved.includes(id), id);
  for (const id of ['acquire', 'campaign', 'report-refusal']) t.notOk(reserved.includes(id), id);
});

t.test('an election takes the fields of its command', async (t) => {
  const names = (id: string) =>
    ROUTES.find((route) => route.id === id)!.body.map(({ name }) => name);
  const renamed = (id: string) => names(id).map((name) => (name === 'metadata' ? 'value' : name));
  const unfit = ['expected_revision', 'mode', 'permits', 'capacity', 'more_names'];
  const acquire = renamed('acquire').filter((name) => !unfit.includes(name));
  t.strictSame(names('campaign'), acquire);
  t.strictSame(names('proclaim'), ['lease_id', ...renamed('renew')]);
});

t.test('a high command number does not make an admin command', async (t) => {
  const rowOf = (command: number) => [7, 1, 'a', 0, 0, 0, 1, 0, 3, 1, command, 'id', null, null];
  t.equal(attributionIn(rowOf(60)), null);
  t.not(attributionIn(rowOf(CommandKind.ForceRelease)), null);
});
