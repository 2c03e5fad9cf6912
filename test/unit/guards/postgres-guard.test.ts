/** What the PostgreSQL guard makes of errors at COMMIT that a real server seldom gives. */
import t from 'tap';
import { PostgresGuard } from '../../../src/guards/postgres/postgres-guard.js';

function commitFailing(fields: object): Promise<void> {
  const nothing = (): void => undefined;
  const query = async (command: string) => {
    if (command === 'COMMIT') throw Object.assign(new Error('at the commit'), fields);
    return { command, rows: [{ is_accepted: true, seen: '0' }] };
  };
  const client = { query, on: nothing, off: nothing, release: nothing };
  const guard = new PostgresGuard({ connect: async () => client });
  return guard.transaction({ lock: 'l', token: 1 }, async () => undefined);
}

t.test('a commit is unknown unless the server says that it has rolled back', async (t) => {
  const undecided = [
    { code: 'EPIPE' },
    { code: '40003', severity: 'ERROR' },
    { code: '42501', severity: 'PANIC' },
    { code: '58030', severity: 'PANIK' },
  ];
  for (const fields of undecided) {
    await t.rejects(commitFailing(fields), { code: 'UNKNOWN_OUTCOME' }, fields.code);
  }
  const refused = [
    { code: '23505', severity: 'ERROR' },
    { code: '40001', severity: 'FEHLER' },
  ];
  for (const fields of refused) await t.rejects(commitFailing(fields), fields, fields.code);
});
