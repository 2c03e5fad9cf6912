/**
 * A relay in front of one node's client port, which applies faults to single items of a frame. It
 * replaces the nodes' addresses in replies, so that a client cannot learn a way around the relays.
 */
import net from 'node:net';
import { Packr } from 'msgpackr';
import { Commands } from '../../../src/schema/commands.js';
import type { Action, Call, Kind, Traffic } from './traffic.js';

const KINDS = new Map<unknown, Kind>([
  [Commands.Acquire.number, 'acquire'],
  [Commands.Renew.number, 'renew'],
  [Commands.SessionRenew.number, 'renew'],
  [Commands.Release.number, 'release'],
  [Commands.SessionClose.number, 'release'],
  [Commands.Cancel.number, 'cancel'],
  [Commands.Watch.number, 'watch'],
  [Commands.SessionLeases.number, 'leases'],
  [Commands.SessionTakeOver.number, 'take-over'],
  [Commands.Members.number, 'members'],
  [Commands.Relay.number, 'relay'],
]);
const NEVER_REPEATED: readonly Kind[] = ['other', 'watch', 'members', 'relay'];
/** The code of the interim reply to a waiting acquire. */
const QUEUED = 1;
const packr = new Packr({ useRecords: false, mapsAsObjects: false });

function readItems(socket: net.Socket, onItem: (item: unknown[]) => void): void {
  let unread = Buffer.alloc(0);
  socket.on('data', (bytes) => {
    unread = Buffer.concat([unread, bytes]);
    while (unread.length >= 4 && unread.length >= 4 + unread.readUInt32BE()) {
      const end = 4 + unread.readUInt32BE();
      for (const item of packr.unpack(unread.subarray(4, end)).slice(2)) onItem(item);
      unread = unread.subarray(end);
    }
  });
}

function writeItem(socket: net.Socket, item: unknown): void {
  const frame = Buffer.concat([Buffer.alloc(4), packr.pack([1, 0, item])]);
  frame.writeUInt32BE(frame.length - 4);
  socket.write(frame);
}

/** `addresses` maps the address of each node to that of its relay. */
export function binaryRelay(
  traffic: Traffic,
  nodeId: number,
  port: number,
  addresses: ReadonlyMap<unknown, string>,
): net.Server {
  const translate = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(translate) : (addresses.get(value) ?? value);

  return net.createServer({ noDelay: true }, (client) => {
    const node = net.connect({ host: '127.0.0.1', port, noDelay: true });
    const calls = new Map<unknown, Call>();
    /** The replies to one request keep their order, as the parts of a watch must. */
    const lastReply = new Map<Call, Promise<void>>();
    const close = (): void => {
      client.destroy();
      node.destroy();
    };
    for (const socket of [client, node]) socket.on('error', close).on('close', close);
    const apply = (action: Action, to: net.Socket, item: unknown, call: Call): void => {
      if (action === 'drop') close();
      else writeItem(to, item);
      if (action === 'repeat' && !NEVER_REPEATED.includes(call.kind)) writeItem(to, item);
    };
    readItems(client, async (item) => {
      const [command, request, session] = item[2] as unknown[];
      const key = request == null ? '' : packr.pack([request, session]).toString('hex');
      const call = traffic.record(KINDS.get(command) ?? 'other', key, nodeId);
      call.connection = client;
      calls.set(item[0], call);
      apply(await traffic.decide('request', call), node, item, call);
    });
    readItems(node, (item) => {
      const call = calls.get(item[0]);
      if (call === undefined || item[1] === QUEUED) return writeItem(client, translate(item));
      const pass = async (): Promise<void> => {
        const action = await traffic.decide('reply', call);
        call.isAnswered ||= action !== 'drop';
        apply(action, client, translate(item), call);
      };
      lastReply.set(call, lastReply.get(call)?.then(pass) ?? pass());
    });
  });
}
