/** The text of a user's program that takes a lock and writes through every guard. */

export interface Services {
  readonly endpoints: readonly string[];
  readonly postgres: object;
  readonly redisPort: number;
  readonly s3: object;
  /** The drivers are the user's concern, so they come from this file's project, not the bundle. */
  readonly driversFrom: string;
}

/** What the program prints, apart from the names that the package exports. */
export const PRINTED = {
  written: ['postgres', 'redis', 's3', 'sqlite', 'proxy'],
  refused: ['postgres', 'redis', 's3', 'sqlite', 'proxy'],
  busy: ['HoldfastError', 'LOCK_BUSY'],
};

/** `holdfast` and `guards` are in scope. The first argument makes its names unique. */
export function programUsing(services: Services): string {
  return `void (async () => {
  const services = ${JSON.stringify(services)};
  const driver = process.getBuiltinModule('node:module').createRequire(services.driversFrom);
  const name = process.argv[2];
  const { DatabaseSync } = driver('@photostructure/sqlite');
  const pool = new (driver('pg').Pool)(services.postgres);
  const url = 'redis://127.0.0.1:' + services.redisPort;
  const redis = driver('@redis/client').createClient({ url });
  await redis.connect();
  await redis.sendCommand(['SCRIPT', 'FLUSH']);
  await pool.query('DROP SCHEMA IF EXISTS holdfast CASCADE; CREATE TABLE IF NOT EXISTS t (v text)');
  const postgres = new guards.PostgresGuard(pool);
  await postgres.migrate();
  const sqlite = new guards.SqliteGuard(new DatabaseSync(':memory:'));
  const object = new guards.ObjectGuard(new guards.S3Store(services.s3), name);
  const upstream = driver('node:http').createServer((_request, response) => response.end());
  await new Promise((resolve) => upstream.listen(0, '127.0.0.1', resolve));
  const origin = 'http://127.0.0.1:' + upstream.address().port;
  const database = new DatabaseSync(':memory:');
  new guards.SqliteGuard(database);
  const proxy = await guards.WriteProxy.start({ upstream: origin, database }, '127.0.0.1', 0);
  const writes = {
    postgres: (fence) => postgres.transaction(fence, (db) => db.query("INSERT INTO t VALUES (1)")),
    redis: (fence) => new guards.RedisGuard((words) => redis.sendCommand([...words]))
      .write(fence, { keys: [name], commands: [['SET', name, 'x']] }),
    s3: (fence) => object.write(fence, Buffer.from('x')),
    sqlite: async (fence) => sqlite.transaction(fence, (db) => db.exec('CREATE TABLE t (v text)')),
    proxy: async ({ lock, token }) => {
      const headers = { [guards.LOCK_HEADER]: lock, [guards.TOKEN_HEADER]: String(token) };
      const response = await fetch('http://127.0.0.1:' + proxy.port, { method: 'POST', headers });
      if (!response.ok) throw (await response.json()).error;
    },
  };
  const client = await holdfast.connect({ endpoints: services.endpoints, deadlineMs: 60000 });
  const options = { ttlMs: 600000, deadlineMs: 60000 };
  const stale = await client.withLock(name, options, guards.fenceOf);
  const printed = { written: [], refused: [] };
  await client.withLock(name, options, async (lease) => {
    for (const [store, write] of Object.entries(writes)) {
      await write(guards.fenceOf(lease));
      printed.written.push(store);
      await write(stale).catch(({ code }) => code === 'STALE_TOKEN' && printed.refused.push(store));
    }
    const busy = await client.acquire(name, { waitMs: 0, session: null }).catch((error) => error);
    printed.busy = [busy.name, busy.code];
  });
  await Promise.all([client.close(), proxy.close(), pool.end(), redis.close()]);
  upstream.close();
  const exported = [holdfast, guards].flatMap((module) => Object.keys(module).sort());
  console.log(JSON.stringify({ ...printed, exported }));
})();`;
}

/** Prints the client's spans below one of its own. `holdfast`, `api` and `sdk` are in scope. */
export function tracedProgram(endpoints: readonly string[]): string {
  return `void (async () => {
  const exporter = new sdk.InMemorySpanExporter();
  const spanProcessors = [new sdk.SimpleSpanProcessor({ exporter })];
  const endpoints = ${JSON.stringify(endpoints)};
  const client = await holdfast.connect({ endpoints, deadlineMs: 60000 });
  api.trace.setGlobalTracerProvider(new sdk.TracerProvider({ spanProcessors }));
  const parent = api.trace.getTracer('program').startSpan('job');
  const active = () => api.trace.setSpan(api.ROOT_CONTEXT, parent);
  api.context.setGlobalContextManager({ active, with: (_, work) => work() });
  await client.get('traced', { deadlineMs: 60000 });
  await client.close();
  const { spanId } = parent.spanContext();
  const spans = exporter.getFinishedSpans();
  const children = spans.filter((span) => span.parentSpanContext?.spanId === spanId);
  console.log(children.map((span) => span.name).join());
})();`;
}
