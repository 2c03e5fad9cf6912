/**
 * One program in each language. It takes the lock of its first argument through the endpoints of
 * its second, and prints `held`. For each line of input it then takes another lock within 3 s, and
 * prints `held` if it still has the first. With a TTL of 0 it takes no first lock.
 */
import { pathToFileURL } from 'node:url';
import { compiledFile } from '../../repo/paths.js';

export const TYPESCRIPT = `
import { createInterface } from 'node:readline';
import { connect } from '${pathToFileURL(compiledFile('src/client/index.ts'))}';
const [name, endpoints, ttl] = process.argv.slice(1);
const client = await connect({ endpoints });
const lease = ttl === '0' ? { state: 'held' } : await client.acquire(name, { ttlMs: ttl * 1000 });
console.log('held');
for await (const _line of createInterface(process.stdin)) {
  await client.withLock(name + '/other', { deadlineMs: 3000 }, () => undefined);
  console.log(lease.state);
}`;

export const PYTHON = `
import sys, time, holdfast
name, endpoints, ttl = sys.argv[1:]
client = holdfast.Client(endpoints.split(","))
lease = int(ttl) and client.acquire(name, ttl=int(ttl))
client.get(name)
print("held", flush=True)
for _ in sys.stdin:
    began = time.monotonic()
    with client.lock(name + "/other"):
        assert time.monotonic() - began < 3, "it took too long"
    lease and lease.check()
    print("held", flush=True)`;

export const GO = `package main

import ("bufio"; "context"; "fmt"; "os"; "strings"; "time"; "holdfast")

func must(err error) { if err != nil { panic(err) } }

func main() {
	name, ctx := os.Args[1], context.Background()
	client, err := holdfast.Connect(ctx, holdfast.Config{Endpoints: strings.Split(os.Args[2], ",")})
	must(err)
	check := func() error { return nil }
	if ttl, _ := time.ParseDuration(os.Args[3] + "s"); ttl > 0 {
		lease, err := client.Acquire(ctx, name, holdfast.WithTTL(ttl))
		must(err)
		check = lease.Err
	}
	fmt.Println("held")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); fmt.Println("held") {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		work := func(context.Context, *holdfast.Lease) error { return nil }
		must(client.WithLock(ctx, name+"/other", work))
		cancel()
		must(check())
	}
}`;
