/**
 * Warns that a job's token is going to expire. The nodes then refuse the renewals of its lease, and
 * the job is ended.
 */
import { realpathSync, statSync } from 'node:fs';
import type { ClientContext } from '../../client/context.js';
import { type TokenOrigin, tokenOriginOf } from '../../ops/cluster/credentials.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { formatDuration } from '../../views/format.js';

/** A more distant expiry is not reported at the start, because cron would mail it for every run. */
const NOTICE_MS = 24 * 3_600_000;
/** Warn when this share of a token's time is left, after three requests for a new token. */
const LATE_SHARE = 0.1;
/** Expiries this close are taken for the same token's, because network delay shifts each one. */
const SAME_EXPIRY_MS = 1_000;
/** The directory through which the kubelet replaces the files of a volume. */
const KUBELET_DIRECTORY = /\/\.\.\d{4}_[\d_.]+\//;
const ADVICE = 'give --auth-token-command to fetch new tokens';

function kindOfFile(file: string): 'pipe' | 'renewed' | 'plain' {
  try {
    if (!statSync(file).isFile()) return 'pipe';
    return KUBELET_DIRECTORY.test(realpathSync(file)) ? 'renewed' : 'plain';
  } catch {
    return 'plain';
  }
}

/** Why no new token may come; '' if one is expected. */
function doubtOf(origin: TokenOrigin): string {
  if (origin.kind === 'command') return '';
  if (origin.kind === 'variable') return 'HOLDFAST_AUTH_TOKEN cannot supply a new one';
  const kind = kindOfFile(origin.file);
  if (kind === 'pipe') return 'a pipe cannot supply a new one';
  return kind === 'plain' ? 'a new one comes only if another program writes it to the file' : '';
}

function lateCauseOf(origin: TokenOrigin): string {
  if (origin.kind !== 'command') return doubtOf(origin) || 'its file has no new one';
  return `the token command ${origin.command.fault || 'has printed no newer valid one'}`;
}

/**
 * Warns now if no new token may come, and later whenever none has come in time. Closing the client
 * ends the watch.
 *
 * @param holdMsMax the lease's maximum hold; 0 for none
 */
export function watchTokenExpiry(
  context: Pick<ClientContext, 'clock' | 'after' | 'token'>,
  input: CommandInput,
  holdMsMax: number,
): void {
  const origin = tokenOriginOf(input);
  const leftMs = (): number => context.token.expiryMs - context.clock.nowMs();
  if (origin === undefined || leftMs() >= (holdMsMax || Number.POSITIVE_INFINITY)) return;
  const warn = (cause: string): void => {
    const expiry = `the token expires in ${formatDuration(Math.max(0, leftMs()))}, and ${cause}`;
    const advice = origin.kind === 'command' ? '' : `; ${ADVICE}`;
    input.output.note(`${expiry}. Without one the lease is lost and the command is ended${advice}`);
  };
  const watch = (expiryMs: number, warnAtMs: number): void => {
    const nowMs = context.clock.nowMs();
    if (context.token.expiryMs > expiryMs + SAME_EXPIRY_MS) watchCurrent();
    else if (nowMs < expiryMs) {
      if (nowMs >= warnAtMs) warn(lateCauseOf(origin));
      const nextMs = nowMs >= warnAtMs ? expiryMs : warnAtMs;
      context.after(Math.min(nextMs - nowMs, NOTICE_MS), () => watch(expiryMs, nextMs));
    }
  };
  const watchCurrent = (): void => {
    const expiryMs = context.token.expiryMs;
    if (Number.isFinite(expiryMs)) watch(expiryMs, expiryMs - leftMs() * LATE_SHARE);
  };
  if (leftMs() <= NOTICE_MS && doubtOf(origin) !== '') warn(doubtOf(origin));
  watchCurrent();
}
