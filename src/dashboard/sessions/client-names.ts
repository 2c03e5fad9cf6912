/**
 * The clients behind sessions. Only the leader knows them, so they are asked for separately and
 * remembered: a list does not wait for them, and they outlast the loss of a leader.
 */
import { read } from '../node.js';
import { usePolled } from '../poll.js';

export interface Client {
  readonly session_id: string;
  readonly client_name: string | null;
  readonly address: string;
}

/** So many ids fit the request line that every HTTP engine and proxy accepts. */
const REQUEST_IDS_MAX = 50;
const KEPT_MAX = 5_000;
const ASK_AGAIN_MS = 10_000;

export class ClientNames {
  private readonly clients = new Map<string, Client>();
  private readonly askedAtMs = new Map<string, number>();

  /** The client that the session was last seen attached to. */
  of(session: string | null | undefined): Client | undefined {
    return this.clients.get(session ?? '');
  }

  async learn(sessions: readonly string[]): Promise<void> {
    if (this.askedAtMs.size > KEPT_MAX) {
      this.askedAtMs.clear();
      this.clients.clear();
    }
    const due = sessions.filter((id) => Date.now() - (this.askedAtMs.get(id) ?? 0) > ASK_AGAIN_MS);
    // The digits after the first 32 name the shard, and one request goes to one shard.
    const shards = [...new Set(due.map((id) => id.slice(32)))];
    await Promise.all(shards.map((shard) => this.ask(due.filter((id) => id.slice(32) === shard))));
  }

  private async ask(due: readonly string[]): Promise<void> {
    for (let at = 0; at < due.length; at += REQUEST_IDS_MAX) {
      const ids = due.slice(at, at + REQUEST_IDS_MAX);
      const asked = read<{ clients: Client[] }>('v1/admin/clients', { session_ids: ids.join() });
      // A leader that is gone leaves the names unknown.
      const { clients } = await asked.catch(() => ({ clients: [] }));
      for (const client of clients) this.clients.set(client.session_id, client);
      for (const id of ids) this.askedAtMs.set(id, Date.now());
    }
  }
}

/** Renders the component again once the clients of these sessions are known. */
export function useClients(
  clients: ClientNames,
  sessions: readonly (string | null | undefined)[],
): void {
  const ids = [...new Set(sessions.flatMap((id) => id ?? []))].sort();
  usePolled(ids.length === 0 ? null : ids.join(), () => clients.learn(ids), 'costly');
}
