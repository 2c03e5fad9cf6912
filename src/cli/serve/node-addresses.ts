/**
 * Works out a node's id, the members and the listen addresses from whichever of them were given.
 * A node's HTTP port defaults to its client port plus 100, and its peer port to that plus 200.
 */
import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { isLoopback } from '../../net/dial.js';
import { readMemberList } from '../../ops/terminal/flag-values.js';
import { OptionErrors, orFirstError } from '../../ops/terminal/option-error.js';
import { isWildcard, type MemberAddress, type NodeAddresses } from '../../server/serve-options.js';
import { type Endpoint, PORT_MAX } from '../../wire/client/transport.js';
import type { ServeFlags } from './flags.js';

/** What identifies this machine in a list of peers. */
export interface Machine {
  readonly hostName: string;
  addresses(): readonly string[];
}

interface AddressFlags extends ServeFlags {
  /** Also true for a flag whose value was refused. */
  isGiven(name: string): boolean;
  /** By default the machine that this process runs on. */
  readonly machine: Machine | undefined;
}

type Hosts = ReadonlyMap<number, Endpoint>;

export const CLIENT_PORT = 7_401;
const HTTP_OFFSET = 100;
const PEER_OFFSET = 200;
const LOOPBACK = '127.0.0.1';

function thisMachine(): Machine {
  const addresses = (): string[] => {
    try {
      return Object.values(networkInterfaces()).flatMap((all = []) => all.map((at) => at.address));
    } catch {
      return []; // A sandbox may forbid the netlink socket.
    }
  };
  return { hostName: hostname(), addresses };
}

/** The peers that name this machine, by the first rule that matches any. */
function matchMachine(peers: Hosts, machine: Machine): number[] {
  const own = machine.hostName.toLowerCase();
  const rules = [
    (host: string) => host === own,
    (host: string) =>
      isIP(host) === 0 && (host.startsWith(`${own}.`) || own.startsWith(`${host}.`)),
    (host: string) => isLoopback(host) || machine.addresses().includes(host),
  ];
  const matches = rules.map((isOwn) =>
    [...peers].flatMap(([nodeId, { host }]) => (isOwn(host.toLowerCase()) ? [nodeId] : [])),
  );
  return matches.find((ids) => ids.length > 0) ?? [];
}

function findNodeId(peers: Hosts, machine: Machine, errors: OptionErrors): number | undefined {
  const ids = matchMachine(peers, machine);
  if (ids.length === 1) return ids[0];
  const which = ids.length === 0 ? 'none of --peers names' : `nodes ${ids.join(', ')} all name`;
  errors.add('--node-id', `is required, because ${which} this machine, ${machine.hostName}`);
  return undefined;
}

/** A host name may resolve to 127.0.1.1 on its own machine, so listen on 0.0.0.0 instead. */
function listenerFor({ host, port }: Endpoint): Endpoint {
  return { host: isIP(host) !== 0 || isLoopback(host) ? host : '0.0.0.0', port };
}

function shifted({ host, port }: Endpoint, by: number): Endpoint {
  return { host, port: port + by };
}

function httpOf(flags: AddressFlags, client: Endpoint): Endpoint | null {
  if (flags.isGiven('http')) return flags.http ?? null;
  // With --client, --peer, --peers and --clients all given, only --http opens an HTTP port.
  const isComplete = ['client', 'peer', 'peers', 'clients'].every(flags.isGiven);
  return isComplete ? null : shifted(client, HTTP_OFFSET);
}

function standalone(flags: AddressFlags, errors: OptionErrors): NodeAddresses {
  const { nodeId = 1 } = flags;
  if (flags.clients !== undefined || flags.joins || nodeId !== 1) {
    const other = flags.joins ? '--join' : nodeId === 1 ? '--clients' : `node id ${nodeId}`;
    errors.add('--peers', `is required with ${other}: name every member as ID=HOST:PORT`);
  }
  const client = flags.client ?? { host: LOOPBACK, port: CLIENT_PORT };
  const peer = flags.peer ?? { host: LOOPBACK, port: client.port + PEER_OFFSET };
  const advertised = ({ host, port }: Endpoint): Endpoint => {
    return { host: isWildcard(host) ? (flags.machine ?? thisMachine()).hostName : host, port };
  };
  const members = [{ nodeId, peer: advertised(peer), client: advertised(client) }];
  return { nodeId, client, peer, http: httpOf(flags, client), members, isStandalone: true };
}

function checkSameIds(peers: Hosts, clients: Hosts, errors: OptionErrors): void {
  for (const nodeId of peers.keys()) {
    if (!clients.has(nodeId)) errors.add('--clients', `node ${nodeId} is missing`);
  }
  for (const nodeId of clients.keys()) {
    if (!peers.has(nodeId)) errors.add('--peers', `node ${nodeId} is missing`);
  }
}

/** The members of a cluster that is not this machine's, with the defaults of `serve`. */
export function parseMembers(peersText: string, clientsText?: string): MemberAddress[] {
  return orFirstError((errors) => {
    const peers = readMemberList('--peers', peersText, errors, CLIENT_PORT + PEER_OFFSET);
    const clients =
      clientsText === undefined
        ? null
        : readMemberList('--clients', clientsText, errors, CLIENT_PORT);
    if (peers && clients) checkSameIds(peers, clients, errors);
    return [...(peers ?? [])].map(([nodeId, peer]) => {
      const client = clients?.get(nodeId) ?? shifted(peer, -PEER_OFFSET);
      if (client.port < 1) errors.add('--clients', 'is required with peer ports up to 200');
      return { nodeId, peer, client };
    });
  });
}

/** The ids in a value of --peers, in ascending order; none if it is malformed. */
export function peerIdsIn(text: string): number[] {
  const peers = readMemberList('--peers', text, new OptionErrors(), CLIENT_PORT + PEER_OFFSET);
  return [...(peers?.keys() ?? [])].sort((left, right) => left - right);
}

function inCluster(flags: AddressFlags, errors: OptionErrors): NodeAddresses | undefined {
  const peers = readMemberList('--peers', flags.peers ?? '', errors, CLIENT_PORT + PEER_OFFSET);
  const clients =
    flags.clients === undefined
      ? null
      : readMemberList('--clients', flags.clients, errors, flags.client?.port ?? CLIENT_PORT);
  if (peers === undefined) return undefined;
  if (clients) checkSameIds(peers, clients, errors);
  const machine = flags.machine ?? thisMachine();
  const nodeId = flags.isGiven('node-id') ? flags.nodeId : findNodeId(peers, machine, errors);
  if (nodeId === undefined) return undefined;
  const ownPeer = peers.get(nodeId);
  if (ownPeer === undefined) {
    const named = [...peers.keys()].sort((left, right) => left - right).join(', ');
    errors.add('--node-id', `${nodeId} is not in --peers, which names ${named}`);
    return undefined;
  }
  const offset = flags.client === undefined ? -PEER_OFFSET : flags.client.port - ownPeer.port;
  const clientOf = (id: number, at: Endpoint): Endpoint => clients?.get(id) ?? shifted(at, offset);
  const members = [...peers]
    .map(([id, at]) => ({ nodeId: id, peer: at, client: clientOf(id, at) }))
    .sort((left, right) => left.nodeId - right.nodeId);
  const client = flags.client ?? listenerFor(clientOf(nodeId, ownPeer));
  const peer = flags.peer ?? listenerFor(ownPeer);
  return { nodeId, client, peer, http: httpOf(flags, client), members, isStandalone: false };
}

/** Only a derived port can be out of range. */
function checkDerivedPorts({ members, peer, http }: NodeAddresses, errors: OptionErrors): void {
  const derived = { clients: members.map(({ client }) => client), peer: [peer], http: [http] };
  for (const [name, endpoints] of Object.entries(derived)) {
    const bad = endpoints.find((at) => at !== null && (at.port < 1 || at.port > PORT_MAX));
    if (bad) errors.add(`--${name}`, `is required, because its default port would be ${bad.port}`);
  }
}

function checkDistinctPorts({ client, peer, http }: NodeAddresses, errors: OptionErrors): void {
  const earlier: [string, Endpoint][] = [];
  for (const [name, at] of Object.entries({ client, peer, http })) {
    if (at === null) continue;
    const [other] =
      earlier.find(
        ([, { host, port }]) =>
          port === at.port && (host === at.host || host === '0.0.0.0' || at.host === '0.0.0.0'),
      ) ?? [];
    if (other !== undefined) errors.add(`--${name}`, `port ${at.port} is also that of --${other}`);
    earlier.push([name, at]);
  }
}

/** Undefined if errors leave the node's id or the members unknown. */
export function readAddresses(
  flags: AddressFlags,
  errors: OptionErrors,
): NodeAddresses | undefined {
  const addresses =
    flags.peers === undefined ? standalone(flags, errors) : inCluster(flags, errors);
  if (addresses === undefined) return undefined;
  checkDerivedPorts(addresses, errors);
  checkDistinctPorts(addresses, errors);
  return addresses;
}
