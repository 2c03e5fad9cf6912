/**
 * Polls the free disk space, and creates or releases the ballast. The reported space assumes a
 * complete ballast, so releasing the ballast does not change it: a low node stays low until the
 * ballast fits again too.
 */

import { messageOf } from '../../collections/error-message.js';
import { MIB } from '../../collections/units.js';
import { LOG_FREE_BYTES_LOW, LOG_FREE_BYTES_RECOVERED, SEGMENT_BYTES_MAX } from '../../limits.js';
import type { Logger } from '../../observe/logger.js';
import { giveBallastBack, growBallast, readSpace, type Space } from '../../storage/log/ballast.js';
import {
  BALLAST_PAUSE_MS,
  FREE_INODES_LOW,
  SPACE_AMPLE_BYTES,
  SPACE_POLL_AMPLE_MS,
  SPACE_POLL_MS,
} from '../limits.js';

const SPACE_IS_OK = 'the disk has enough free space';

export interface SpaceDevice {
  read(): Promise<Space>;
  grow(bytes: number): Promise<void>;
  giveBack(): void;
}

export function spaceDevice(dataDirectory: string): SpaceDevice {
  return {
    read: () => readSpace(dataDirectory),
    grow: (bytes) => growBallast(dataDirectory, bytes),
    giveBack: () => void giveBallastBack(dataDirectory),
  };
}

/**
 * Two segments plus the newest snapshot, rounded up. A low node needs this much to write its next
 * snapshot, while renewals continue, before it can delete the old snapshot and log.
 */
export function ballastFor(snapshotBytes: number): number {
  return (3 + Math.floor(snapshotBytes / SEGMENT_BYTES_MAX)) * SEGMENT_BYTES_MAX;
}

export interface DiskSpaceOptions {
  readonly device: SpaceDevice;
  /** False: no ballast is made, and one from an earlier start is deleted. Default true. */
  readonly hasBallast?: boolean;
  /** Bytes of the newest snapshot, 0 for none. */
  readonly snapshotBytes: () => number;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly nowMs: () => number;
}

export class DiskSpace {
  /** As of the last check; 0 before the first. */
  freeBytes = 0;
  ballastBytes = 0;
  /** Bytes that the ballast lacks. */
  missingBytes = 0;
  /** Stays set until twice FREE_INODES_LOW are free. */
  lacksInodes = false;
  private ticker: NodeJS.Timeout | null = null;
  private freeInodes = Number.POSITIVE_INFINITY;
  private isKnown = false;
  private isBusy = false;
  /** Earliest time of the next attempt to create the ballast. */
  private restUntilMs = 0;
  /** The last state logged; each is logged only when it begins. */
  private loggedState = '';

  constructor(private readonly options: DiskSpaceOptions) {}

  /** Free MiB assuming a complete ballast, at least 1; 0 if unknown. Without inodes it is 1. */
  get freeMib(): number {
    if (!this.isKnown) return 0;
    if (this.lacksInodes) return 1;
    return Math.max(1, Math.floor((this.freeBytes - this.missingBytes) / MIB));
  }

  /** Free bytes needed to complete the ballast and not be low. */
  get wantedBytes(): number {
    return LOG_FREE_BYTES_RECOVERED + this.missingBytes;
  }

  /** Resolves after the first measurement; the ballast may still be growing. */
  async start(): Promise<void> {
    this.schedule();
    const { device, hasBallast = true } = this.options;
    await this.attempt(() => {
      if (!hasBallast) device.giveBack();
      return this.measure();
    });
    void this.look();
  }

  close(): void {
    if (this.ticker !== null) clearTimeout(this.ticker);
  }

  private schedule(): void {
    const isAmple = this.freeBytes - this.missingBytes >= SPACE_AMPLE_BYTES;
    const onDue = (): void => {
      this.schedule();
      void this.look();
    };
    this.ticker = setTimeout(onDue, isAmple ? SPACE_POLL_AMPLE_MS : SPACE_POLL_MS);
  }

  /** Measures, then creates or releases the ballast. Never rejects: the log has its own guard. */
  look(): Promise<void> {
    return this.attempt(async () => {
      await this.measure();
      await this.keepBallast();
    });
  }

  /** Skips the work while an earlier check is still waiting for the disk. */
  private async attempt(work: () => Promise<void>): Promise<void> {
    if (this.isBusy) return;
    this.isBusy = true;
    try {
      await work();
    } catch (error) {
      this.restUntilMs = this.options.nowMs() + BALLAST_PAUSE_MS;
      const reason = messageOf(error);
      this.logOnChange(reason, () => {
        this.options.logger.warn({ reason }, 'the ballast file cannot be maintained');
      });
    } finally {
      this.isBusy = false;
    }
  }

  private async measure(): Promise<void> {
    const { device, snapshotBytes, hasBallast = true } = this.options;
    const { freeBytes, freeInodes, ballastBytes } = await device.read();
    this.isKnown = true;
    this.freeBytes = freeBytes;
    this.freeInodes = freeInodes;
    this.lacksInodes = freeInodes < (this.lacksInodes ? 2 : 1) * FREE_INODES_LOW;
    this.ballastBytes = ballastBytes;
    this.missingBytes = hasBallast ? Math.max(0, ballastFor(snapshotBytes()) - ballastBytes) : 0;
  }

  private async keepBallast(): Promise<void> {
    const { device, logger, nowMs } = this.options;
    const { freeBytes, missingBytes, ballastBytes } = this;
    const spareBytes = freeBytes - missingBytes;
    const fields = { freeBytes, ballastBytes, missingBytes };
    if (spareBytes < LOG_FREE_BYTES_LOW) {
      if (ballastBytes > 0) device.giveBack();
      this.logOnChange('low', () =>
        logger.warn(fields, 'the disk is low: not enough free space for the ballast'),
      );
      if (ballastBytes > 0) await this.measure();
    } else if (this.lacksInodes) {
      const text = 'the disk is low: not enough free inodes; delete files on its file system';
      this.logOnChange('inodes', () => logger.warn({ freeInodes: this.freeInodes }, text));
    } else if (missingBytes === 0) {
      const text = ballastBytes > 0 ? `${SPACE_IS_OK}, and the ballast is complete` : SPACE_IS_OK;
      this.logOnChange('whole', () => logger.info(fields, text));
    } else if (spareBytes >= LOG_FREE_BYTES_RECOVERED && nowMs() >= this.restUntilMs) {
      await device.grow(ballastBytes + missingBytes);
      await this.measure();
    }
  }

  private logOnChange(state: string, log: () => void): void {
    if (state === this.loggedState) return;
    this.loggedState = state;
    log();
  }
}
