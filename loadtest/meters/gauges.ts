/**
 * Reads process CPU time, bytes between nodes and disk flushes from /proc, /sys and `ss`. A counter
 * that the machine does not provide is null.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';

const US_PER_S = 1_000_000;
const KIB_PER_MIB = 1_024;
const CLOCK_TICKS_PER_S = 100;
/** Fields of /proc/PID/stat after the name: user and system time, in ticks. */
const USER_FIELD = 11;
const SYSTEM_FIELD = 12;
/** Field of /sys/dev/block/…/stat: flushes completed. */
const FLUSH_FIELD = 15;

export interface CpuTime {
  readonly userUs: number;
  readonly systemUs: number;
}

/** CPU time of a process so far, all its threads. */
export function cpuOf(pid: number, withChildren = false): CpuTime {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // Two fields later is the time of the children that have ended.
  const ticks = (field: number): number =>
    Number(fields[field]) + (withChildren ? Number(fields[field + 2]) : 0);
  const us = (field: number): number => (ticks(field) * US_PER_S) / CLOCK_TICKS_PER_S;
  return { userUs: us(USER_FIELD), systemUs: us(SYSTEM_FIELD) };
}

function mibOf(pid: number, field: 'VmHWM' | 'RssAnon'): number {
  const status = readFileSync(`/proc/${pid}/status`, 'latin1');
  const kib = new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1];
  if (kib === undefined) throw new Error(`process ${pid} has no ${field}`);
  return Math.ceil(Number(kib) / KIB_PER_MIB);
}

/** The most memory that a process has had resident so far, all threads and mapped files, MiB. */
export function peakMibOf(pid: number): number {
  return mibOf(pid, 'VmHWM');
}

/** The resident memory of a process without mapped files, such as the log, MiB. */
export function anonymousMibOf(pid: number): number {
  return mibOf(pid, 'RssAnon');
}

export function ownCpu(): CpuTime {
  const { user, system } = process.cpuUsage();
  return { userUs: user, systemUs: system };
}

export function totalUs(time: CpuTime): number {
  return time.userUs + time.systemUs;
}

export function cpuSince(now: CpuTime, before: CpuTime): CpuTime {
  return { userUs: now.userUs - before.userUs, systemUs: now.systemUs - before.systemUs };
}

export function cpuSum(times: readonly CpuTime[]): CpuTime {
  let userUs = 0;
  let systemUs = 0;
  for (const time of times) {
    userUs += time.userUs;
    systemUs += time.systemUs;
  }
  return { userUs, systemUs };
}

/**
 * Bytes sent so far, both ways, over the connections of these ports on this machine; null when
 * `ss` is not there. A connection that was closed takes its count with it.
 */
export function bytesBetween(ports: readonly number[]): number | null {
  const filter = ports.flatMap((port) => [`sport = :${port}`, `dport = :${port}`]).join(' or ');
  let text: string;
  try {
    text = execFileSync('ss', ['-tinHO', 'state', 'established', `( ${filter} )`], {
      encoding: 'utf8',
    });
  } catch {
    return null; // Reported as null.
  }
  let sum = 0;
  for (const [, bytes] of text.matchAll(/bytes_sent:(\d+)/g)) sum += Number(bytes);
  return sum;
}

/** Flushes that the disk under `directory` has completed; null when it has no counter. */
export function flushesUnder(directory: string): number | null {
  const { dev } = statSync(directory);
  // glibc's packing of major and minor, for the numbers that block devices have.
  const major = (dev >> 8) & 0xfff;
  const minor = (dev & 0xff) | ((dev >> 12) & 0xfff00);
  const device = `/sys/dev/block/${major}:${minor}`;
  // A partition counts no flushes; the disk that it is on does.
  const file = existsSync(`${device}/partition`) ? `${device}/../stat` : `${device}/stat`;
  if (!existsSync(file)) return null;
  const fields = readFileSync(file, 'latin1').trim().split(/\s+/);
  const flushes = fields[FLUSH_FIELD];
  return flushes === undefined ? null : Number(flushes);
}
