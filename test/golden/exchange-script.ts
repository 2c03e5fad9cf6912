/** Runs the golden scripts of the exchange between shards. The README lists the commands. */
import { originOf, seenBefore } from '../../src/core/locks/sync/journal.js';
import { journalOf } from '../../src/core/locks/sync/sync-state.js';
import { hashToken, tokenIdOf } from '../../src/net/bearer-token.js';
import { Commands } from '../../src/schema/commands.js';
import {
  type LinkedShards,
  linked,
  type Shard,
  secure,
} from '../unit/replica/sync/linked-shards.js';
import type { Interpreter } from './script.js';

export class ExchangeScript implements Interpreter {
  private shards!: LinkedShards;
  private backup: ReturnType<Shard['backUp']> = [];
  private readonly tokens = new Set<string>();
  /** What the output shows in place of a token's id or an origin. */
  private readonly labels = new Map<string, string>();

  run(line: string): string[] {
    const [word = '', ...rest] = line.split(' ');
    return this.outputOf(word, rest).map((text) =>
      [...this.labels].reduce((shown, [id, label]) => shown.replaceAll(id, label), text),
    );
  }

  private outputOf(word: string, [argument = '', ...pairs]: string[]): string[] {
    if (word === 'show') return this.shards.all.flatMap((shard) => this.show(shard));
    if (word === 'journal') return journalLines(this.named(argument));
    if (word === 'shards') this.start(Number(argument));
    else if (word === 'cut') this.named(argument).isCut = true;
    else if (word === 'heal') for (const shard of this.shards.all) shard.isCut = false;
    else if (word === 'wait') this.shards.pass(Number(argument));
    else if (word === 'backup') this.backup = this.named(argument).backUp();
    else if (word === 'restore') this.restore(this.named(argument));
    else return [`${word} ${argument}: ${this.send(this.named(word), argument, pairs)}`];
    return [];
  }

  private named(name: string): Shard {
    const shard = this.shards.all.find(({ record }) => record.name === name);
    if (shard === undefined) throw new Error(`no such command or shard: ${name}`);
    return shard;
  }

  private start(count: number): void {
    this.shards = linked(count).shards;
    for (const { record } of this.shards.all)
      this.labels.set(originOf(record.cluster_id), record.name);
  }

  private restore({ number, record }: Shard): void {
    const all = this.shards.restore({ [number]: this.backup }, (shard) => {
      secure(shard);
      for (const token of this.validIn(this.named('main'))) {
        shard.change(Commands.TokenAdd, { subject: 'root', tokenHash: hashToken(token) });
      }
    });
    this.labels.set(originOf(all[number]!.machine.clusterId), `${record.name}'`);
  }

  private send(shard: Shard, name: string, pairs: string[]): string {
    const command = Object.values(Commands).find((each) => each.name === name);
    if (command === undefined) throw new Error(`no such command: ${name}`);
    const given = Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/)));
    const { by, token, request = `${shard.number} ${shard.id()}`, ...fields } = given;
    if (token !== undefined) {
      this.tokens.add(token);
      this.labels.set(tokenIdOf(token), token);
      fields.tokenHash = hashToken(token);
      fields.subject ??= tokenIdOf(token);
    }
    return shard.request(request, command, fields, by === undefined ? shard.root : shard.as(by));
  }

  private validIn(shard: Shard): string[] {
    return [...this.tokens].filter((token) => shard.accepts(token));
  }

  private show(shard: Shard): string[] {
    const { shard: name, peers, conflicts } = shard.replica.syncStatus();
    const verbs = shard.machine.access.get('role', 'app')?.rules.flatMap((rule) => rule.verbs);
    return [
      `${name} accepts [${this.validIn(shard)}], and app may [${verbs}]`,
      ...peers.flatMap((peer) => peer.records.map((record) => `  ${peer.shard} lacks ${record}`)),
      ...conflicts.map((each) => `  ${each.cause}: ${each.records}, made in ${each.made_in}`),
    ];
  }
}

function journalLines({ machine }: Shard): string[] {
  const lines = journalOf(machine.access).map((change) => {
    const { origin, seen, writes } = change;
    const earlier = Object.entries(seenBefore(change)).filter(([, count]) => count > 0);
    const effects = writes.map(([key, value]) => `${value === null ? 'removes' : 'adds'} ${key}`);
    return `${origin}:${seen[origin]} ${effects}, after [${earlier.map((each) => each.join(':'))}]`;
  });
  return lines.length > 0 ? lines : ['the journal is empty'];
}
