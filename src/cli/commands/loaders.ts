/**
 * Says which file declares each command, so that a process imports only the command that it runs.
 */

import type { CommandSpec } from '../../ops/terminal/command.js';
import { findCommandPath } from '../command-line.js';

/** A top-level word, and a function that imports commands whose paths start with that word. */
type Loader = readonly [word: string, load: () => Promise<CommandSpec | readonly CommandSpec[]>];

/** In the order of docs/reference/cli.md. help-groups.ts orders the help. */
export const LOADERS: readonly Loader[] = [
  ['dev', async () => (await import('./dev.js')).devCommand],
  ['lock', async () => (await import('./lock.js')).lockCommand],
  ['get', async () => (await import('./get.js')).getCommand],
  ['ls', async () => (await import('./get.js')).listCommand],
  ['explain', async () => (await import('./explain.js')).explainCommand],
  ['history', async () => (await import('./history.js')).historyCommand],
  ['watch', async () => (await import('./watch.js')).watchCommand],
  ['audit', async () => (await import('./audit.js')).auditCommands],
  ['elect', async () => (await import('./elect.js')).electCommand],
  ['status', async () => (await import('./status.js')).statusCommand],
  ['top', async () => (await import('./top.js')).topCommand],
  ['usage', async () => (await import('./usage.js')).usageCommand],
  ['verify', async () => (await import('./verify.js')).verifyCommand],
  ['repair', async () => (await import('./repair.js')).repairCommand],
  ['snapshot', async () => (await import('./snapshot.js')).snapshotCommand],
  ['backup', async () => (await import('./backup.js')).backupCommand],
  ['restore', async () => (await import('./restore.js')).restoreCommand],
  ['unsafe-recover', async () => (await import('./unsafe-recover.js')).unsafeRecoverCommand],
  ['key', async () => (await import('./key.js')).keyCommands],
  ['transfer', async () => (await import('./transfer.js')).transferCommand],
  ['member', async () => (await import('./member.js')).memberCommands],
  ['shard', async () => (await import('./shard.js')).shardCommands],
  ['lease', async () => (await import('./lease.js')).leaseCommands],
  ['session', async () => (await import('./session.js')).sessionCommands],
  ['admin', async () => (await import('./admin-ls.js')).adminListCommand],
  ['admin', async () => (await import('./admin.js')).adminCommands],
  ['admin', async () => (await import('./admin-open.js')).openCommand],
  ['admin', async () => (await import('./admin-grace.js')).shortenGraceCommand],
  ['auth', async () => (await import('./auth.js')).authCommands],
  ['quota', async () => (await import('./quota.js')).quotaCommands],
  ['policy', async () => (await import('./policy.js')).policyCommands],
  ['settings', async () => (await import('./settings.js')).settingsCommands],
  ['guard', async () => (await import('./guard.js')).guardCommands],
  ['guard', async () => (await import('./guard-proxy.js')).guardProxyCommands],
  ['drill', async () => (await import('./drill.js')).drillCommand],
  ['profile', async () => (await import('./profile.js')).profileCommands],
  ['completion', async () => (await import('./completion.js')).completionCommand],
  ['certs', async () => (await import('./certs.js')).certsCommands],
  ['setup', async () => (await import('./setup.js')).setupCommand],
  ['serve', async () => (await import('./serve.js')).serveCommand],
  ['init', async () => (await import('./init.js')).initCommand],
  ['config', async () => (await import('./config.js')).configCommands],
  ['decide', async () => (await import('./decide.js')).decideCommands],
];

export async function loadCommands(loaders: readonly Loader[]): Promise<CommandSpec[]> {
  return (await Promise.all(loaders.map(([, load]) => load()))).flat();
}

/**
 * The commands under the top-level word that `args` name. Undefined if they name none: the help, a
 * suggestion for a mistyped word and shell completion need the whole table.
 */
export async function loadNamedCommands(
  args: readonly string[],
): Promise<CommandSpec[] | undefined> {
  const topLevel = LOADERS.map(([word]) => [word]);
  const [named] = findCommandPath(topLevel, args).path;
  const loaders = LOADERS.filter(([word]) => word === named);
  return loaders.length === 0 ? undefined : loadCommands(loaders);
}
