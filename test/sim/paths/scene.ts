/**
 * One leader of the differential test, with its callers and an operator who keeps changing the
 * rules under them. The seed decides everything, including authentication, shards and the bounds.
 */
import { Prng } from '../../../src/collections/prng.js';
import { hashToken } from '../../../src/net/bearer-token.js';
import type { ReplicaState } from '../../../src/replica/state.js';
import { Commands } from '../../../src/schema/commands.js';
import type { CommandRow } from '../../../src/schema/define.js';
import { addHashSlots, HASH_SLOTS, noHashSlots } from '../../../src/schema/shards/hash-slot.js';
import { layoutDigest } from '../../../src/schema/shards/layout.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { LoneLeader, tally } from '../../unit/replica/access/lone-leader.js';
import { PREFIXES, pick, User } from './user.js';

const PRINCIPALS = [
  ['web', 'shop'],
  ['jobs', 'shop'],
  ['solo', ''],
] as const;
const KNOWS_SHARDS = { versionMax: 2 };
const MOVED = { tablePrefix: 'eu/', slotSet: addHashSlots(noHashSlots(), 0, HASH_SLOTS / 2) };

type Change = readonly [CommandRow, object];

/** Makes `node` the first of two shards, with a table for the prefix `eu/`. */
export function addShard(node: LoneLeader): void {
  node.root = node.connect(node.rootToken, {}, KNOWS_SHARDS);
  for (const [number, name] of ['main', 'other'].entries()) {
    const record = { number, name, state: 'active', cluster_id: `0${number + 1}`.repeat(16) };
    const rest = { base: 0, base_time: 0, version: 0, addresses: ['h:1'], http: [] };
    const shardRecord = JSON.stringify({ ...record, ...rest });
    node.change(Commands.ShardLayout, { shardRecord, tablePrefix: 'eu/' });
  }
}

export class Scene {
  readonly node: LoneLeader;
  readonly users: User[] = [];
  /** What the operator has sent. */
  readonly changes: string[] = [];
  private readonly prng: Prng;
  private readonly hasAuth: boolean;
  /** Takes back the operator's last change. */
  private undo: Change | null = null;

  constructor(seed: number, usesRuns: boolean) {
    const prng = new Prng(seed);
    const settings = {
      leaseTtlMsLeast: 100,
      sessionTtlMsLeast: 100,
      sessionWindow: pick(prng, [24, 1_024, 1_024]),
      idleLocksMax: pick(prng, [5, 200_000]),
      endedLeasesMax: pick(prng, [16, 1_024]),
      expiriesPerEntryMax: pick(prng, [1, 1_000]),
    };
    const stepsMax = pick(prng, [7, Infinity, Infinity]);
    this.prng = prng;
    this.node = new LoneLeader(settings, stepsMax, null, 1, pick(prng, [120_000, 1e9, undefined]));
    this.node.keepsBytes = true;
    this.node.usesRuns = usesRuns;
    this.node.start(false);
    this.node.lead();
    this.hasAuth = prng.below(3) > 0;
    if (this.hasAuth) this.enableAuth();
    if (prng.below(2) === 0) addShard(this.node);
    const oddEvery = pick(prng, [6, 15, 60]);
    for (const [name, tenant] of PRINCIPALS) {
      const token = this.hasAuth ? this.addPrincipal(name, 'app', tenant) : null;
      this.users.push(
        new User(this.node.connect(token, {}, KNOWS_SHARDS), prng, oddEvery, this.users),
      );
    }
  }

  get state(): ReplicaState {
    return Reflect.get(this.node.replica, 'state');
  }

  /** How many replies had each outcome. */
  outcomes(): [string, number][] {
    return Object.entries(tally(this.users.flatMap(({ caller }) => [...caller.replies.values()])));
  }

  /** A step may end with operations in flight, or in the middle of an entry. */
  step(): void {
    const { node, prng, state } = this;
    if (prng.below(4) === 0) this.changeRules();
    // No sweep runs in this time, so the next entry finds leases and sessions overdue.
    node.nowUs += 1_000 * pick(prng, [0, 1, 1, 5, 20, 20, 150]);
    state.freeSpace.isShort = prng.below(40) === 0;
    state.throttle.lag = prng.below(40) === 0 ? 1 : 0;
    state.shedder.limit = prng.below(20) === 0 ? 30 : 65_536;
    for (let frames = 1 + prng.below(2); frames > 0; frames -= 1)
      pick(prng, this.users).sendFrame();
    if (prng.below(3) === 0) node.step();
    else node.settle(() => state.open.count + state.pending.operations === 0);
  }

  /** The token is not random, because its hash goes into the log. */
  private addPrincipal(subject: string, roles: string, tenant: string): string {
    const token = `hf_${subject.padEnd(43, '0')}`;
    this.node.change(Commands.PrincipalSet, { subject, roles, tenant });
    this.node.change(Commands.TokenAdd, { subject, tokenHash: hashToken(token) });
    return token;
  }

  private enableAuth(): void {
    const { node } = this;
    for (const rulePrefix of PREFIXES) {
      node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock', rulePrefix });
    }
    node.rootToken = this.addPrincipal('root', 'admin', '');
    node.root = node.connect(node.rootToken);
    node.change(Commands.AuthEnable);
  }

  /** The change goes into the same entry as the requests that follow it. */
  private changeRules(): void {
    const { node } = this;
    const [[command, fields], undo] = this.undo === null ? this.drawChange() : [this.undo, null];
    this.undo = undo;
    this.changes.push(`${command.name} ${JSON.stringify({ ...fields, slotSet: undefined })}`);
    const all = { actor: 'test', reason: 'a test', ...fields };
    node.root.send([operationOf(command, all as never, { request: node.id() })]);
  }

  /** A change, and the one that takes it back. */
  private drawChange(): [Change, Change] {
    const { prng } = this;
    const prefix = pick(prng, PREFIXES);
    const limit = 1 + prng.below(80);
    const limiting = (command: CommandRow, key: object, limits: object[]): [Change, Change] => [
      [command, { ...key, ...pick(prng, limits) }],
      [command, key],
    ];
    const both = (first: CommandRow, second: CommandRow, fields: object): [Change, Change] => [
      [first, fields],
      [second, fields],
    ];
    const setting = (name: string) =>
      limiting(Commands.SettingsSet, { changes: `${name}=100000` }, [
        { changes: `${name}=${limit}` },
      ]);
    const quotas = [
      { rateMax: limit },
      { waitsMax: 1 },
      { leasesMax: limit },
      { resultsMax: limit },
    ];
    const policies = [{ ttlMsMax: 500 }, { holdMsMax: 900 }, { fencing: 'best-effort' }];
    const rule = { subject: 'app', verbs: 'lock', rulePrefix: prefix };
    return pick(prng, [
      limiting(Commands.QuotaSet, { scope: 'principal', subject: '*' }, quotas),
      limiting(Commands.QuotaSet, { scope: 'tenant', subject: 'shop' }, quotas),
      limiting(Commands.QuotaSet, { scope: 'lock', subject: prefix }, [{ rateMax: 1 }, quotas[1]!]),
      limiting(Commands.PolicySet, { subject: prefix }, policies),
      both(Commands.Disable, Commands.Enable, { prefix }),
      setting('leasesPerPrincipalMax'),
      setting('sessionResultsMax'),
      ...(this.hasAuth ? [both(Commands.RoleRevoke, Commands.RoleGrant, rule)] : []),
      ...(this.state.machine.shards.isSharded ? [this.move(), this.move()] : []),
    ]);
  }

  /** Hash slots that come back raise the revision beyond 2^32. */
  private move(): [Change, Change] {
    const { shards, revision } = this.state.machine;
    const back = { toShard: 0, fromShard: 1, epoch: revision + 2 ** 33, detourMs: 0 };
    return [
      [Commands.ShardGive, { ...MOVED, toShard: 1, pauseMs: pick(this.prng, [undefined, 500]) }],
      [Commands.ShardCopy, { ...MOVED, ...back, layoutDigest: layoutDigest(shards) }],
    ];
  }
}
