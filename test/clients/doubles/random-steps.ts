/** Sends random requests for three locks, and records their effects. Nothing runs out of time. */
import { waitFor } from '../../cluster/harness/wait-for.js';
import { fc } from '../../repo/fast-check.js';

const NAMES = ['a', 'b', 'c'];
const LONG_MS = 3_600_000;
const sometimes = <T>(value: T) => fc.constantFrom(undefined, undefined, undefined, value);

const STEP = fc.record({
  op: fc.constantFrom(
    ...Array<string>(6).fill('acquire'),
    ...['release', 'release', 'release', 'resend', 'cancel', 'revoke', 'revoke', 'close'],
  ),
  /** Selects a session, or an earlier acquire. */
  pick: fc.noBias(fc.nat(999)),
  names: fc.shuffledSubarray(NAMES, { minLength: 1, maxLength: 2 }),
  kind: fc.constantFrom<object>(
    ...[{}, {}, { mode: 'shared' }, { mode: 'shared' }],
    ...[1, 2].map((permits) => ({ mode: 'semaphore', permits, capacity: 3, more_names: [] })),
    ...[2, 5].map((capacity) => ({ mode: 'semaphore', permits: 1, capacity, more_names: [] })),
  ),
  terms: fc.record({
    wait_ms: fc.constantFrom(0, LONG_MS, LONG_MS),
    hold_ms_min: sometimes(LONG_MS),
    lock_delay_ms: sometimes(LONG_MS / 2),
  }),
  query: fc.constantFrom('', '', '?unfinished=true', '?unused=true'),
});
export const STEPS = fc.array(STEP, { minLength: 40, maxLength: 40 });
type Step = typeof STEP extends fc.Arbitrary<infer Value> ? Value : never;

interface Target {
  readonly url: string;
  revoke(name: string): Promise<unknown>;
}

/** The members of all answers. Each has only its own. */
interface Answer {
  readonly error?: { code: string; cause?: string };
  readonly session_id: string;
  readonly secret: string;
  readonly lease_id?: string;
  readonly code?: string;
  readonly held?: boolean;
  readonly holders: { metadata: string }[];
  readonly waiters: number;
  readonly mode: string | null;
  readonly delay?: string;
  readonly revision: number;
}

interface Acquire {
  readonly key: string;
  readonly send: () => Promise<Answer>;
  readonly answer: Promise<Answer>;
}

const summary = ({ error, code, held }: Answer) =>
  [error?.code, error?.cause, code, held].join(' ');

class Player {
  readonly acquires: Acquire[] = [];
  readonly sessions: Answer[] = [];
  private count = 0;

  constructor(
    private readonly target: Target,
    private readonly prefix: string,
  ) {}

  async call(method: string, path: string, body?: object, secret?: string): Promise<Answer> {
    const response = await fetch(`${this.target.url}/v1/${path}`, {
      method,
      headers: {
        'content-type': 'application/json',
        ...(secret && { 'holdfast-session-secret': secret }),
      },
      body: body ? JSON.stringify(body) : null,
    });
    return (await response.json()) as Answer;
  }

  lock = (name: string): Promise<Answer> => this.call('GET', `locks/${this.prefix}${name}`);

  open(): Promise<Answer> {
    return this.call('POST', 'sessions', { request_id: this.key(), ttl_ms: LONG_MS });
  }

  close({ session_id, secret }: Answer, query = ''): Promise<Answer> {
    return this.call('DELETE', `sessions/${session_id}${query}`, undefined, secret);
  }

  /** Returns what the node answered, unless the acquires or the locks show that. */
  async perform(step: Step): Promise<string> {
    const at = step.pick % this.sessions.length;
    const earlier = this.acquires.at(-1 - (step.pick % 6));
    if (step.op === 'close') {
      const answer = await this.close(this.sessions[at]!, step.query.replace('?unused=true', ''));
      this.sessions[at] = await this.open();
      return summary(answer);
    }
    if (step.op === 'revoke') {
      const { holders, delay } = await this.lock(step.names[0]!);
      if (holders.length > 0 || delay) await this.target.revoke(this.prefix + step.names[0]);
      return '';
    }
    if (step.op === 'acquire' || !earlier) return this.acquire(step, this.sessions[at]!);
    // A cancel leaves the acquire decided, and tells its lease id.
    const cancel = await this.call('DELETE', `requests/${earlier.key}`);
    if (step.op === 'resend') return summary(await earlier.send());
    if (step.op === 'cancel' || !cancel.lease_id) return summary(cancel);
    return summary(await this.call('DELETE', `leases/${cancel.lease_id}${step.query}`));
  }

  private async acquire(step: Step, { session_id, secret }: Answer): Promise<string> {
    const [name, ...more_names] = step.names.map((each) => this.prefix + each);
    const key = this.key();
    const ids = { request_id: key, metadata: key, session_id };
    const body = { ...ids, ttl_ms: LONG_MS, more_names, ...step.kind, ...step.terms };
    const send = () => this.call('POST', `locks/${name}/acquire`, body, secret);
    const before = (await this.lock('a')).revision;
    let isAnswered = false;
    const answer = send().finally(() => (isAnswered = true));
    this.acquires.push({ key, send, answer });
    await waitFor('an effect', async () => isAnswered || (await this.lock('a')).revision > before);
    return '';
  }

  private key(): string {
    return `${this.prefix}${++this.count}`;
  }
}

/** Returns a line for each step with the state after it, and then one for each acquire. */
export async function play(target: Target, prefix: string, steps: readonly Step[]) {
  const player = new Player(target, prefix);
  player.sessions.push(await player.open(), await player.open(), await player.open());
  const lines: string[] = [];
  for (const step of steps) {
    const answer = await player.perform(step);
    const locks = (await Promise.all(NAMES.map(player.lock))).map(
      ({ mode, holders, waiters, delay }) =>
        JSON.stringify([mode, holders.map((each) => each.metadata), waiters, Boolean(delay)]),
    );
    lines.push(`${JSON.stringify(step)}: ${answer}; ${locks.join('; ')}`);
  }
  for (const session of player.sessions) await player.close(session);
  for (const { key, answer } of player.acquires)
    lines.push(`${key}: ${(await answer).error?.code}`);
  return lines;
}
