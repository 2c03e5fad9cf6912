/**
 * Opens the PostgreSQL guard of a `holdfast guard` command on one connection, whose socket is kept
 * so that a server that does not answer cannot keep the command alive.
 * Lock waits are bounded in the server too, where a closed socket would not end them.
 */
import { Socket } from 'node:net';
import pg from 'pg';
import { badRequest, ErrorCode, HoldfastError } from '../../client/errors.js';
import type { Deadline } from '../deadline.js';
import { stateOf } from '../postgres/connection.js';
import { PostgresGuard } from '../postgres/postgres-guard.js';
import { schemaState } from '../postgres/schema.js';
import type { OpenGuard } from './opened.js';

/** The server gives up a lock wait before the deadline, so that its definite answer arrives. */
const WAIT_SHARE = 0.8;
/** A URL, or a socket's directory. The driver would take other text for a database elsewhere. */
const ADDRESS = /^(\/|(postgres|postgresql|socket):\/|[a-z][\w+.-]*:\/\/)/i;
const WANTED = 'postgres://USER@HOST:PORT/DATABASE';

/** The driver reads `sslmode` more strictly than psql, so a URL that works there can fail here. */
function explainTlsError(error: Error): never {
  if (error.message.includes('does not support SSL')) {
    error.message += ' (there is no fallback to plain text; to use that, give sslmode=disable)';
  } else if (/CERT|UNABLE_TO_VERIFY/.test(String(stateOf(error)))) {
    error.message +=
      " (unlike psql, sslmode=require checks the server's certificate; add sslrootcert=FILE to " +
      'the URL for its CA, or give sslmode=no-verify to encrypt without that check)';
  }
  throw error;
}

export function openPostgres(address: string, deadline: Deadline): OpenGuard {
  // The driver would connect to its default server instead.
  if (address === '') throw badRequest('postgres', 'the URL of the database is empty');
  if (!ADDRESS.test(address)) {
    // The address is not repeated, because it may contain a password.
    throw badRequest('postgres', `give a URL such as ${WANTED}, not a JDBC URL or host=… pairs`);
  }
  const socket = new Socket();
  const client = new pg.Client({ connectionString: address, stream: () => socket });
  client.on('error', () => undefined); // the pending call rejects with the error
  const borrowed = Object.assign(client, { release: (): void => undefined });
  let connecting: Promise<unknown> | undefined;
  const connect = async (): Promise<typeof borrowed> => {
    connecting ??= client.connect().catch(explainTlsError);
    await connecting;
    return borrowed;
  };
  const waitMsMax = Math.ceil(WAIT_SHARE * deadline.remainingMs);
  const guard = new PostgresGuard({ connect }, { waitMsMax });
  const { database, host, port } = client;
  return {
    guard,
    locate: () => `table holdfast.marks in database ${database} at ${host}:${port}`,
    migrate: async (roles) => {
      await guard.migrate({ grantTo: roles });
      // A program tolerates an outdated schema, but `guard migrate` must fail if it cannot update.
      if ((await schemaState(client)) === 'current') return;
      const message =
        `the schema holdfast needs an update, which role ${client.user} may not make; ` +
        'run holdfast guard migrate as the owner of holdfast.marks';
      throw new HoldfastError(ErrorCode.Forbidden, { message, outcome: 'none' });
    },
    weaknesses: () => guard.weaknesses(),
    close: () => {
      client.end().catch(() => undefined);
      socket.destroy();
    },
  };
}
