/** The themes in which access changes while shards are down, cut off or restored. */
import { SHORT_JOURNAL_CHANGES } from '../../../../src/core/locks/sync/records.js';
import { Commands } from '../../../../src/schema/commands.js';
import { pick } from '../../client/plan.js';
import type { ShardOperator } from '../operator.js';
import type { ShardsScene } from '../scene.js';
import type { Site } from '../site.js';
import {
  type Change,
  principalOf,
  quotaOf,
  type Result,
  revocationOf,
  ruleOf,
  send,
  type Token,
  tokenOf,
} from './administrator.js';
import type { AccessLedger } from './ledger.js';

const ROOT = 'root-token';
/** The promise: a change reaches each shard within this time of their being able to talk. */
const SPREAD_MS = 5_000;
const ATTEMPTS_MAX = 20;
/** No round takes nearly this long. */
const LONG_RETENTION_MS = 600_000;
const STEADY_CHANGES = 48;
const STEADY_PAUSE_MS = 250;
const FOR_EVER_US = Number.POSITIVE_INFINITY;

export class AccessScripts {
  private names = 0;

  constructor(
    private readonly scene: ShardsScene,
    private readonly operator: ShardOperator,
  ) {}

  private get ledger(): AccessLedger {
    return this.scene.access;
  }

  private get sites(): Site[] {
    return [...this.scene.shards.values()];
  }

  /** Turns authentication on in `main`, before any shard is added. */
  async secure(): Promise<void> {
    const main = this.scene.shard('main');
    const enabling = { command: Commands.AuthEnable, fields: {}, item: '', isPresent: false };
    for (const change of [
      principalOf('root', true),
      tokenOf(ROOT, 'root'),
      ruleOf('base/', true),
    ]) {
      await this.make(main, change);
    }
    while (!main.machine.access.cluster.isAuthEnabled) await this.attempt(main, enabling);
    this.scene.operatorToken = ROOT;
  }

  async play(hasRestores: boolean): Promise<void> {
    const { world } = this.scene;
    const rounds = [this.outage, this.theft, this.rivals, this.removal, this.burst];
    rounds.push(this.rotation, this.lateRetry, this.steady);
    for (let left = hasRestores ? 1 : 3; left > 0; left -= 1) {
      await pick(world, rounds).call(this, ...this.drawTwo());
      await this.settle();
    }
    if (hasRestores) await this.restore(...this.drawTwo());
    await this.settle();
  }

  private drawTwo(): [Site, Site] {
    const first = this.operator.drawShard();
    return [this.scene.shard(first), this.scene.shard(this.operator.drawShard(first))];
  }

  private newName(): string {
    this.names += 1;
    return `n${this.names}`;
  }

  private async attempt(
    site: Site,
    change: Change,
    token = ROOT,
    isPinned?: boolean,
  ): Promise<Result> {
    const { scene, ledger } = this;
    const how = { site, token, isPinned: isPinned ?? scene.world.chance(0.5) };
    const result = await send(scene, how, change);
    const isJudged = result.code === 'OK' && token === ROOT && change.item !== '';
    if (isJudged) ledger.onConfirmed(change.item, change.isPresent, result.lacking);
    return result;
  }

  /** Repeats a change until `site` has made it. Returns false if that shard keeps refusing. */
  private async make(
    site: Site,
    change: Change,
    token = ROOT,
    isPinned?: boolean,
  ): Promise<boolean> {
    const isMade = (): boolean => this.ledger.has(site, change.item) === change.isPresent;
    for (let count = 0; count < ATTEMPTS_MAX && !isMade(); count += 1) {
      // A node that replays its log refuses the tokens that it has not reached yet.
      await this.scene.sleep(50 * count);
      await this.attempt(site, change, token, isPinned);
    }
    this.scene.progress.demand(isMade(), () => `${site.name} does not take ${change.item}`);
    return isMade();
  }

  private async makeEverywhere(site: Site, ...changes: Change[]): Promise<void> {
    for (const change of changes) {
      await this.make(site, change);
      this.ledger.wanted.add(change.item);
      await this.settle();
    }
  }

  private async takeAway(site: Site, change: Change, isPinned?: boolean): Promise<void> {
    const { wanted, unwanted, final, nothingReturns } = this.ledger;
    wanted.delete(change.item);
    final.add(change.item);
    await this.make(site, change, ROOT, isPinned);
    unwanted.set(change.item, nothingReturns);
  }

  private async newToken(site: Site, principal = 'root'): Promise<Token> {
    const token = tokenOf(this.newName(), principal);
    await this.makeEverywhere(site, token);
    return token;
  }

  private isolate(site: Site): void {
    this.scene.fault('isolation', site.name);
    site.isolatedUntilUs = FOR_EVER_US;
  }

  /** Waits for as long as the promise allows, counting only the time in which all can talk. */
  private async agree(sites: readonly Site[]): Promise<ReturnType<AccessLedger['faults']>> {
    const { scene, ledger } = this;
    const canTalk = (): boolean =>
      sites.every(({ cluster, isolatedUntilUs, cutUntilUs }) => {
        const isCut = Math.max(isolatedUntilUs, cutUntilUs) > scene.world.nowUs;
        return (
          !isCut && cluster.serving() !== undefined && !cluster.nodes.some((each) => each.isPaused)
        );
      });
    // An answer that the network loses costs the two seconds of its timeout.
    const limitMs = SPREAD_MS * (scene.conditions.lostAnswerShare > 0 ? 3 : 1);
    const patientUntilUs = scene.world.nowUs + 3 * SPREAD_MS * 1_000;
    for (let talkedMs = 0; talkedMs < limitMs && ledger.faults(sites).length > 0; ) {
      await scene.sleep(50);
      talkedMs = canTalk() ? talkedMs + 50 : 0;
      // Further faults would keep starting the count again.
      if (scene.world.nowUs > patientUntilUs) scene.isWorkloadOn = false;
    }
    return ledger.faults(sites);
  }

  private async settle(): Promise<void> {
    for (const site of this.sites) site.isolatedUntilUs = 0;
    const faults = await this.agree(this.sites);
    this.ledger.madeOnce.seen += this.ledger.wanted.size;
    for (const verdict of this.ledger.unwanted.values()) verdict.seen += 1;
    for (const [verdict, text] of faults) verdict.demand(false, () => text);
    // Until the shards have told each other, a change still counts as concurrent with the next.
    await this.scene.until(3 * SPREAD_MS, () =>
      this.sites.every(({ cluster }) => {
        const status = cluster.serving()?.replica?.syncStatus();
        // A shard that is still starting keeps a change to itself, and tells the caller so.
        if (status?.syncing !== true) return false;
        return status.peers.every((peer) => peer.has_position === status.position);
      }),
    );
  }

  /** One shard is stopped or cut off. The others take changes, and agree among themselves. */
  private async outage(down: Site, site: Site): Promise<void> {
    const { scene, ledger } = this;
    const token = await this.newToken(site);
    const isStopped = scene.world.chance(0.5);
    scene.fault(isStopped ? 'shard stop' : 'cut-off', down.name);
    const restart = isStopped ? scene.stop(down) : () => undefined;
    if (!isStopped) this.isolate(down);
    await this.takeAway(site, revocationOf(token), isStopped ? undefined : true);
    const rule = ruleOf(this.newName(), true);
    await this.make(site, rule, ROOT, isStopped ? undefined : true);
    ledger.wanted.add(rule.item);
    const faults = await this.agree(this.sites.filter((each) => each !== down));
    ledger.noneSpecial.demand(faults.length === 0, () => `without ${down.name}: ${faults[0]?.[1]}`);
    restart();
  }

  /** A shard that has missed a revocation lets the token make another, which makes more changes. */
  private async theft(behind: Site, site: Site): Promise<void> {
    const { scene, ledger } = this;
    const principal = this.newName();
    await this.makeEverywhere(site, principalOf(principal, true));
    const stolen = await this.newToken(site, principal);
    this.isolate(behind);
    const minted = tokenOf(this.newName(), 'root');
    const isRemoved = scene.world.chance(0.3);
    if (isRemoved) ledger.wanted.delete(stolen.item);
    await this.takeAway(
      site,
      isRemoved ? principalOf(principal, false) : revocationOf(stolen),
      true,
    );
    await this.make(behind, minted, stolen.secret, true);
    const further = pick(scene.world, [quotaOf(this.newName()), ruleOf(this.newName(), true)]);
    await this.make(behind, further, minted.secret, true);
    for (const { item } of [minted, further]) ledger.unwanted.set(item, ledger.spreadsNothing);
    const honest = quotaOf(this.newName());
    await this.make(behind, honest, ROOT, true);
    ledger.wanted.add(honest.item);
    await this.settle();
    const reports = behind.cluster.serving()?.replica?.syncStatus().conflicts;
    const isReported = reports?.some(
      ({ cause, made_by }) => cause === 'discarded' && made_by === principal,
    );
    ledger.spreadsNothing.demand(
      isReported !== false,
      () => `${behind.name} reports no discarded change`,
    );
  }

  /** One shard revokes a rule. Another, unaware of that, revokes it and grants it again. */
  private async rivals(behind: Site, site: Site): Promise<void> {
    const prefix = this.newName();
    const [grant, revocation] = [ruleOf(prefix, true), ruleOf(prefix, false)];
    await this.makeEverywhere(site, grant);
    this.ledger.wanted.delete(grant.item);
    this.isolate(behind);
    await this.make(site, revocation, ROOT, true);
    for (const change of [revocation, grant]) await this.make(behind, change, ROOT, true);
    this.ledger.unwanted.set(grant.item, this.ledger.nothingReturns);
  }

  /** A principal gets a token in one shard, while another removes it and creates it again. */
  private async removal(behind: Site, site: Site): Promise<void> {
    const name = this.newName();
    await this.makeEverywhere(site, principalOf(name, true));
    this.isolate(behind);
    const token = tokenOf(this.newName(), name);
    await this.make(behind, token, ROOT, true);
    for (const isPresent of [false, true])
      await this.make(site, principalOf(name, isPresent), ROOT, true);
    this.ledger.unwanted.set(token.item, this.ledger.spreadsNothing);
  }

  /** A client sends changes to every shard, faster than the shards exchange them. */
  private async burst(site: Site): Promise<void> {
    const prefix = this.newName();
    const [grant, revocation] = [ruleOf(prefix, true), ruleOf(prefix, false)];
    const token = await this.newToken(site);
    const results: Result[] = [];
    for (const change of [grant, revocation, grant]) {
      results.push(await this.attempt(site, change, token.secret, false));
    }
    if (results.some(({ code, lacking }) => code !== 'OK' || lacking.length > 0))
      await this.settle();
    else this.ledger.wanted.add(grant.item);
    await this.takeAway(site, revocationOf(token), false);
  }

  /** A token makes its successor in one shard. A client revokes it in all, while one is behind. */
  private async rotation(behind: Site, site: Site): Promise<void> {
    const { ledger } = this;
    const [old, next] = [await this.newToken(site), tokenOf(this.newName(), 'root')];
    this.isolate(behind);
    await this.make(site, next, old.secret, true);
    ledger.wanted.delete(old.item);
    const { code } = await this.attempt(site, revocationOf(old), ROOT, false);
    // A second attempt is another request, which no longer speaks for the first.
    if (code === 'OK') ledger.wanted.add(next.item);
    await this.takeAway(site, revocationOf(old), true);
  }

  /** A rule is granted and revoked. After other changes, the grant is retried at another shard. */
  private async lateRetry(other: Site, site: Site): Promise<void> {
    const fields = { changes: `resultRetentionMs=${LONG_RETENTION_MS}` };
    await this.attempt(site, { command: Commands.SettingsSet, fields, item: '', isPresent: false });
    if (site.machine.settings.resultRetentionMs !== LONG_RETENTION_MS) return;
    const prefix = this.newName();
    const grant = { ...ruleOf(prefix, true), requestId: `grant ${prefix}` };
    await this.make(site, grant, ROOT, true);
    await this.takeAway(site, ruleOf(prefix, false), true);
    // In the build with tight limits, these push both changes out of every journal.
    for (let count = 0; count < 8; count += 1) await this.make(site, quotaOf(this.newName()));
    await this.settle();
    await send(this.scene, { site: other, token: ROOT, isPinned: true }, grant);
  }

  /** A client keeps sending changes to every shard, each before the last has been passed on. */
  private async steady(site: Site): Promise<void> {
    const { scene, ledger } = this;
    const [prefix, { access }] = [this.newName(), site.machine];
    for (let count = 0; count < STEADY_CHANGES; count += 1) {
      await send(scene, { site, token: ROOT, isPinned: false }, ruleOf(prefix, count % 2 === 0));
      await scene.sleep(STEADY_PAUSE_MS);
    }
    // A fault may keep a shard from reporting, and a short journal is kept whole.
    if (scene.plan.hasFaults || SHORT_JOURNAL_CHANGES > STEADY_CHANGES) return;
    const [{ size }, made] = [access.all('change'), STEADY_CHANGES * this.sites.length];
    ledger.journalShrinks.demand(size < 0.75 * made, () => `${site.name} keeps ${size} changes`);
  }

  /** The backup has a token that is revoked later, and changes that no other shard has seen. */
  private async restore(lost: Site, site: Site): Promise<void> {
    const { scene, ledger, operator } = this;
    const [early, late] = [await this.newToken(site), await this.newToken(site)];
    const prefix = this.newName();
    await this.makeEverywhere(site, ruleOf(prefix, true));
    this.isolate(lost);
    const unseen = pick(scene.world, [
      tokenOf(this.newName(), 'root'),
      ruleOf(this.newName(), true),
    ]);
    await this.make(lost, unseen, ROOT, true);
    await this.takeAway(
      lost,
      pick(scene.world, [revocationOf(early), ruleOf(prefix, false)]),
      true,
    );
    const backups = new Map([[lost.name, await operator.backUp(lost.name)]]);
    ledger.unwanted.set(unseen.item, ledger.spreadsNothing);
    await this.takeAway(site, revocationOf(late), true);
    // If all shards are lost, one whose backup is chosen may bring its own grants along.
    for (const { name } of scene.world.chance(0.25) ? this.sites : []) {
      if (!backups.has(name)) backups.set(name, await operator.backUp(name));
      ledger.unwanted.delete(unseen.item);
    }
    for (const [name, backup] of backups) operator.restore(name, backup);
    await operator.insist(() => operator.rejoin());
    await this.settle();
    const restored = scene.shard(lost.name);
    await this.attempt(restored, late, ROOT, true);
    await this.makeEverywhere(restored, quotaOf(this.newName()));
  }
}
