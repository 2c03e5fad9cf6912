/** The program of an I/O thread. It carries out orders and decides nothing about a caller. */
import type { Socket } from 'node:net';
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import type { PortName } from '../port-policy.js';
import { addressOf } from '../socket-origin.js';
import type { TlsParts } from '../tls/node-certificate.js';
import { TlsHandshakes } from '../tls/tls-handshakes.js';
import { RecordRing } from './record-ring.js';
import {
  type OpenOrder,
  Order,
  type RefusedReport,
  Report,
  type SecureReport,
  type ThreadSetup,
} from './records.js';
import { Reporter } from './reporter.js';
import { type PumpHost, SocketPump } from './socket-pump.js';

const setup = workerData as ThreadSetup;
const orders = new RecordRing(setup.orders);
const wakeMain = (): void => parentPort?.postMessage(null);
const reporter = new Reporter(new RecordRing(setup.reports), wakeMain);
const pumps: (SocketPump | null)[] = [];
const pumpOf = new WeakMap<Socket, SocketPump>();
const handshakes: Partial<Record<PortName, TlsHandshakes>> = {};
let pem: TlsParts<string> | undefined;
let isTakingOrders = false;

const host: PumpHost = {
  reporter,
  backlogs: setup.backlogs,
  onQueued(): void {
    // The main thread may be waiting for room in the other ring.
    if (!isTakingOrders) reporter.waitForRoom(takeOrders);
  },
  onWork(): void {
    // A round in which thousands of sockets are read or closed outlasts an election timeout. The
    // main thread must not wait for its end, because it sends no heartbeat over TLS meanwhile.
    if (!isTakingOrders && orders.isCrowded) takeOrders();
  },
  onClose(slot: number): void {
    pumps[slot] = null;
    reporter.send(Report.Closed, slot);
  },
};

function newestPem(): TlsParts<string> | undefined {
  const received = receiveMessageOnPort(setup.certificates);
  if (received === undefined) return pem;
  pem = received.message;
  return newestPem();
}

function openHandshakes(port: PortName): TlsHandshakes {
  const refuse = (...report: RefusedReport): void => reporter.sendJson(Report.Refused, 0, report);
  return new TlsHandshakes(newestPem, {
    onPlainText: (raw) => {
      const pump = pumpOf.get(raw) as SocketPump;
      reporter.send(Report.PlainText, pump.slot);
      pump.begin(raw);
    },
    onSecure: (raw, socket, origin) => {
      const pump = pumpOf.get(raw) as SocketPump;
      reporter.sendJson(Report.Secure, pump.slot, [origin] satisfies SecureReport);
      pump.begin(socket);
    },
    onCrowded: (oldest) => {
      refuse(port, 'evicted', addressOf(oldest));
      oldest.destroy();
    },
    onFailed: (refusal, address, code) => refuse(port, refusal, address, code),
  });
}

function open(slot: number, [descriptor, port, allowHalfOpen]: OpenOrder): void {
  const mayBeTls = newestPem() !== undefined;
  const pump = new SocketPump(host, slot, descriptor, mayBeTls, allowHalfOpen);
  pumps[slot] = pump;
  if (!mayBeTls) return;
  pumpOf.set(pump.socket, pump);
  handshakes[port] ??= openHandshakes(port);
  handshakes[port].add(pump.socket);
}

function onOrder(order: number, slot: number, start: number, end: number): void {
  const pump = pumps[slot];
  if (order === Order.Write) pump?.write(orders.bytes, start, end);
  else if (order === Order.Open) open(slot, JSON.parse(orders.bytes.toString('utf8', start, end)));
  else if (order === Order.AwaitDrain) pump?.awaitDrain();
  else if (order === Order.End) pump?.end();
  else if (order === Order.Destroy) pump?.destroy();
  else if (order === Order.Stop) stop();
  else if (order !== Order.Probe) pump?.setPaused(order === Order.Pause);
}

function takeOrders(): void {
  isTakingOrders = true;
  orders.drain(onOrder);
  isTakingOrders = false;
}

function stop(): void {
  // In a worker, exit ends only the thread.
  if (pumps.every((pump) => pump === null)) process.exit(0);
  for (const pump of pumps) pump?.destroy();
  setTimeout(stop, 1);
}

/** The sockets are read between two rounds, so that orders cannot hold up input. */
function poll(): void {
  takeOrders();
  setImmediate(sleep);
}

function sleep(): void {
  if (!orders.trySleep()) poll();
}

parentPort?.on('message', poll);
poll();
wakeMain();
