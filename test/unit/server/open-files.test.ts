/** The division of the limit on open files, and the bounds that enforce it. */
import { Socket } from 'node:net';
import t from 'tap';
import { HTTP_CONNECTIONS_MAX } from '../../../src/gateway/limits.js';
import { RESERVED_PLACES } from '../../../src/net/caller-places.js';
import { DialBound } from '../../../src/net/dial-bound.js';
import {
  CLOSING_SOCKETS_MAX,
  PEER_CONNECTIONS_MAX,
  REFUSED_WAITING_MAX,
} from '../../../src/net/limits.js';
import { CONNECTIONS_MAX, RELAYS_MAX } from '../../../src/replica/limits.js';
import { OPEN_FILES_AMPLE, OPEN_FILES_LEAST, OWN_FILES_LEAST } from '../../../src/server/limits.js';
import { divideFiles } from '../../../src/server/open-files.js';

t.test('whichever port fills first, the node keeps its own files', async (t) => {
  for (const limit of [OPEN_FILES_LEAST, 1_024, 4_096, 20_000, 60_000, OPEN_FILES_AMPLE]) {
    for (const order of [
      ['client', 'http'],
      ['http', 'client'],
    ] as const) {
      const { places, dials } = divideFiles(limit);
      for (const name of order) {
        const reserve = name === 'client' ? RESERVED_PLACES : 0;
        t.ok(places.provenMax(name) > 0);
        const count = places.provenMax(name) + reserve;
        places.join(name, { provenCount: count, openCount: count + places.spare, evict: t.fail });
      }
      const ports = places.openMax('client') + places.openMax('http') + PEER_CONNECTIONS_MAX;
      const leaving = 2 * CLOSING_SOCKETS_MAX + Math.min(places.spare, REFUSED_WAITING_MAX);
      const dialled = dials.relays.max + dials.forwards.max + dials.hops.max;
      t.ok(ports + leaving + dialled + OWN_FILES_LEAST <= limit, `${limit}, ${order}`);
    }
  }
});

t.test('new connections borrow free places, until the other port needs them', async (t) => {
  const { places } = divideFiles(1_024);
  const portOf = () => ({
    provenCount: 0,
    openCount: 0,
    evict() {
      this.openCount -= 1;
    },
  });
  const [client, http] = [portOf(), portOf()];
  places.join('client', client);
  places.join('http', http);
  const [files, clientPlaces] = [places.freeCount, places.provenMax('client')];
  while (http.openCount < places.openMax('http')) http.openCount += 1;
  t.ok(http.openCount >= places.provenMax('http'), 'a burst of silent callers fits');
  while (client.provenCount < places.provenMax('client')) {
    places.makeRoom('client');
    client.openCount = client.provenCount += 1;
    if (client.openCount + http.openCount > files) return void t.fail('too many files');
  }
  t.equal(client.provenCount, clientPlaces, 'they cost the other port no place');
});

t.test('a limit that causes no warning lowers no bound of a port', async (t) => {
  for (const limit of [OPEN_FILES_AMPLE, Number.POSITIVE_INFINITY]) {
    const { places, dials } = divideFiles(limit);
    t.strictSame(
      [places.provenMax('client'), places.provenMax('http'), dials.relays.max],
      [CONNECTIONS_MAX, HTTP_CONNECTIONS_MAX, RELAYS_MAX],
    );
  }
});

t.test('a dial counts until it fails or its socket closes', async (t) => {
  const bound = new DialBound(1);
  await t.rejects(
    bound.dial(() => Promise.reject(new Error('unreachable'))),
    /unreachable/,
  );
  t.equal(await bound.dial(async () => null), null);
  const socket = await bound.dial(async () => new Socket());
  await t.rejects(
    bound.dial(async () => null),
    /limit of connections/,
  );
  socket.emit('close');
  t.equal(bound.count, 0);
});
