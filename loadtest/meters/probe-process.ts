/**
 * The process of the machine's probe. It wakes every 25 ms, and notes how late that was.
 *
 * Time in which it waited for a core does not count as a stall, because the load under test causes
 * that. What is left is time in which the machine ran nothing, as when its host pauses it.
 */
import { existsSync, openSync, readFileSync, readSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { MIB, MS_PER_S } from '../../src/collections/units.js';
import type { ProbeReading } from './probe.js';

const TICK_MS = 25;
const STALL_MS_LEAST = 20;
const TICKS_PER_SPEED = 8;
const SPEED_BLOCK = Buffer.alloc(MIB / 8, 7);
const SCHEDULE_FILE = '/proc/thread-self/schedstat';
const NS_PER_MS = 1_000_000;
const STEAL_FIELD = 8;

const isLinux = existsSync(SCHEDULE_FILE);

const schedule = isLinux ? openSync(SCHEDULE_FILE, 'r') : -1;
const scheduleText = Buffer.alloc(64);

function queuedMs(): number {
  if (!isLinux) return 0;
  const length = readSync(schedule, scheduleText, 0, scheduleText.length, 0);
  return Number(scheduleText.toString('latin1', 0, length).split(' ')[1]) / NS_PER_MS;
}

/** The clock ticks of all cores, and those in which the host ran something else. */
function coreTicks(): { all: number; stolen: number } {
  const words = isLinux ? readFileSync('/proc/stat', 'latin1').split(/\s+/) : [];
  const ticks = words.slice(1, STEAL_FIELD + 1).map(Number);
  return { all: ticks.reduce((sum, each) => sum + each, 0), stolen: ticks.at(-1) ?? 0 };
}

function mibPerSecond(): number {
  const beganMs = performance.now();
  crc32(SPEED_BLOCK);
  return ((SPEED_BLOCK.length / MIB) * MS_PER_S) / (performance.now() - beganMs);
}

let timer: NodeJS.Timeout | undefined;

/** Probes from now on. The returned function reads what has happened since. */
function begin(): () => ProbeReading {
  const stallsMs: number[] = [];
  const speeds = [mibPerSecond()];
  const first = coreTicks();
  const unqueuedMs = (): number => performance.now() - queuedMs();
  let [lastMs, ticks] = [unqueuedMs(), 0];
  const tick = (): void => {
    // The clock is read first, so a wait for a core between the two readings cannot add a stall.
    const lateMs = unqueuedMs() - lastMs - TICK_MS;
    if (lateMs >= STALL_MS_LEAST) stallsMs.push(lateMs);
    const waitedMs = queuedMs();
    lastMs = performance.now() - waitedMs;
    if (++ticks % TICKS_PER_SPEED === 0) speeds.push(mibPerSecond());
  };
  clearInterval(timer);
  timer = setInterval(tick, TICK_MS);
  return () => {
    tick();
    const last = coreTicks();
    return {
      stalled_ms: Math.round(stallsMs.reduce((sum, ms) => sum + ms, 0)),
      longest_stall_ms: Math.round(Math.max(0, ...stallsMs)),
      stolen_percent: Math.round(
        (100 * (last.stolen - first.stolen)) / (last.all - first.all || 1),
      ),
      crc32_mib_per_second: Math.round(speeds.sort((a, b) => a - b)[speeds.length >> 1] as number),
    };
  };
}

let read = begin();
process.on('message', (question) => {
  if (question === 'begin') read = begin();
  process.send?.(question === 'begin' ? 'begun' : read());
});
process.once('disconnect', () => process.exit());
process.send?.('ready');
