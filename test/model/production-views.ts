/** Reads the production machine's state in the model's options, and recounts its usage. */

import type { AccessTable } from '../../src/core/locks/access/access-table.js';
import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import type { MachineState } from '../../src/core/locks/machine-state.js';
import { SessionState } from '../../src/core/locks/tables/session-table.js';
import { Field } from '../../src/core/locks/tables/stored-result.js';
import type { Table } from '../../src/core/locks/tables/table.js';
import { PrincipalCounts } from '../../src/core/locks/tables/usage.js';
import type { EventOptions } from '../../src/schema/rows/lease-options.js';
import { compactOptions, type ModelOptions, type ModelUse } from './model-types.js';
import { givenLimits } from './naive-policies.js';
import { accessText, emptyAccess, type Policy } from './naive-records.js';

function utf8(byteText: string): string {
  return Buffer.from(byteText, 'latin1').toString();
}

/** Comparable with the model's accessText. Throws if an index disagrees with the records. */
export function accessTextOf(table: AccessTable): string {
  const { isAuthEnabled: isEnabled, lastPrincipal: lastNumber, ...same } = table.cluster;
  const access = { ...emptyAccess(), isEnabled, lastNumber, ...same };
  for (const [name, { number, tenant, roles, tokens, login }] of table.all('principal')) {
    access.principals.set(name, { number, tenant, roles: [...roles], tokens: [...tokens], login });
    const owners = tokens.map(({ hash }) => table.ownerOfToken(hash.slice(0, 16)));
    if ([table.nameOf(number), ...owners].some((found) => found !== name)) {
      throw new Error(`the principal ${name} is not found by its number or a token`);
    }
  }
  for (const [number] of table.all('former')) {
    access.former.set(number, table.nameOf(Number(number)) ?? '');
  }
  for (const [name, { rules }] of table.all('role')) {
    access.roles.set(name, new Map(rules.map(({ prefix, verbs }) => [utf8(prefix), [...verbs]])));
  }
  for (const [key, quota] of table.all('quota')) access.quotas.set(utf8(key), { ...quota });
  for (const [name, record] of table.all('issuer'))
    access.issuers.set(name, utf8(Object.values(record).join('\n')));
  for (const { issuer, claim, value, byPrefix, principal } of table.all('binding').values()) {
    access.bindings.set(utf8(JSON.stringify([issuer, claim, value, byPrefix])), principal);
  }
  for (const [id, at] of table.all('use')) access.uses.set(id, at);
  access.isEncryptionRequired = table.all('switch').has('encryption');
  access.isSeenEncrypted = table.all('switch').has('seen-encrypted');
  access.isPlainAllowed = table.all('switch').has('plain-allowed');
  access.isInitialized = table.all('switch').has('initialized');
  const texts = Object.entries(table.texts).map(([key, text]) => key + text);
  const bounded = texts.filter((text) => !/^(use|sync|peer|change|pending|revoked)\//.test(text));
  if (table.count !== bounded.length || table.bytes !== bounded.join('').length) {
    throw new Error(`the access table counts ${table.count} records of ${table.bytes} bytes`);
  }
  return accessText(access);
}

/** In the byte order of their prefixes. */
export function policiesOf(machine: LockMachine): Policy[] {
  return [...machine.access.all('policy')]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([prefix, { revision, ...limits }]) => {
      return { prefix: utf8(prefix), revision, ...givenLimits(limits) };
    });
}

export function comparableOptions(
  options: EventOptions | null | undefined,
): ModelOptions | undefined {
  if (!options) return undefined;
  const plain = compactOptions({ ...options, owner: Buffer.from(options.owner ?? []).toString() });
  // Plain options are absent, and not a map that says nothing.
  return plain ?? {};
}

export function readUse(machine: LockMachine, name: string): ModelUse {
  const bytes = Buffer.from(name);
  const { use, holder, queue = [] } = machine.get(bytes, 0, bytes.length, 1_000) ?? {};
  const holders = use?.holders ?? (holder ? [holder] : []);
  return {
    holders: holders.map(({ token, deadline, options }) => [
      token,
      deadline,
      comparableOptions(options),
    ]),
    waiters: queue.map(({ place, options }) => [place, comparableOptions(options)]),
    mode: use?.mode ?? 0,
    capacity: use?.capacity ?? 0,
    holderCount: use?.holderCount ?? holders.length,
    permitsTaken: use?.permitsTaken ?? 0,
    unavailableUntil: use?.unavailableUntil ?? 0,
    isYieldRequested: use?.isYieldRequested ?? false,
  };
}

function liveSlots(table: Table): number[] {
  const slots = Array.from({ length: table.slots.highest + 1 }, (_, slot) => slot);
  return slots.filter((slot) => table.isLive(slot));
}

/** Throws unless the machine's usage equals a recount of its tables. */
export function checkUsage(machine: LockMachine): void {
  const { leases, waits, sessions, results, freeResults, store, usage, locks, owners } =
    Reflect.get(machine, 'state') as MachineState;
  const known = Reflect.get(usage, 'principals') as Map<number, PrincipalCounts>;
  const counted = new Map([...known.keys()].map((principal) => [principal, new PrincipalCounts()]));
  const totals = { freeResults: 0, sessionResults: 0, freeResultBytes: 0 };
  const of = (principal = -1): PrincipalCounts => {
    const counts = counted.get(principal);
    if (counts === undefined) throw new Error(`no usage of the principal ${principal}`);
    return counts;
  };
  for (const slot of liveSlots(leases)) of(leases.principal[leases.primaryOf(slot)]).leases += 1;
  for (const slot of liveSlots(waits)) of(waits.principal[waits.primaryOf(slot)]).waits += 1;
  const lengthOf = (handle = 0): number => (handle === 0 ? 0 : store.lengthOf(handle));
  for (const table of [leases, waits]) {
    for (const slot of liveSlots(table).filter((each) => !table.isSetEntry(each))) {
      const owner = table.optionsOf(slot)?.owner ? lengthOf(owners.name[table.ownerOf(slot)]) : 0;
      const names = table.locksOf(slot).map((lock) => 260 + lengthOf(locks.name[lock]));
      const bytes = names.reduce(
        (a, b) => a + b,
        lengthOf(table.metadata[slot]) + (owner && 60 + owner),
      );
      // A delay has no owner any more, but keeps the charge of its lease.
      const isDelay = table === leases && leases.isDelay(slot);
      of(table.principal[slot]).claimBytes += isDelay ? table.charged[slot]! : bytes;
    }
  }
  const idle = liveSlots(locks).filter((slot) => locks.isIdleAt(slot));
  const idleBytes = idle.reduce((sum, slot) => sum + store.slotBytesOf(locks.name[slot]!), 0);
  if (idleBytes !== locks.idleNameBytes) throw new Error('the size of the idle locks is wrong');
  for (const slot of liveSlots(sessions)) {
    if (sessions.state[slot] === SessionState.Live) of(sessions.principal[slot]).sessions += 1;
  }
  const unitsOf = (blob = 0): number => 1 + Math.floor(lengthOf(blob) / 256);
  const slotBytesOf = (handle = 0): number => (handle === 0 ? 0 : store.slotBytesOf(handle));
  for (const slot of liveSlots(results)) {
    for (const sum of [totals, of(results.principal[slot])]) {
      sum.sessionResults += unitsOf(results.blob[slot]);
    }
  }
  for (const slot of liveSlots(freeResults)) {
    const { numbers } = freeResults.load(slot);
    const packed = Reflect.get(freeResults, 'packed')[slot];
    for (const sum of [totals, of(numbers[Field.Principal])]) {
      sum.freeResults += unitsOf(numbers[Field.Blob]);
      sum.freeResultBytes += 48 + slotBytesOf(packed) + slotBytesOf(numbers[Field.Blob]);
    }
  }
  const sums = [usage.freeResults, usage.sessionResults, usage.freeResultBytes];
  const got = JSON.stringify([...sums, ...known]);
  const wanted = JSON.stringify([...Object.values(totals), ...counted]);
  if (got !== wanted) throw new Error(`the usage is ${got}, a recount gives ${wanted}`);
}
