/** All commands, in the order of docs/reference/cli.md. help-groups.ts orders the help. */

import type { CommandSpec } from '../../ops/terminal/command.js';
import { adminCommands } from './admin.js';
import { shortenGraceCommand } from './admin-grace.js';
import { adminListCommand } from './admin-ls.js';
import { auditCommands } from './audit.js';
import { authCommands } from './auth.js';
import { backupCommand } from './backup.js';
import { certsCommands } from './certs.js';
import { completionCommand } from './completion.js';
import { devCommand } from './dev.js';
import { drillCommand } from './drill.js';
import { electCommand } from './elect.js';
import { explainCommand } from './explain.js';
import { getCommand, listCommand } from './get.js';
import { guardCommands } from './guard.js';
import { guardProxyCommands } from './guard-proxy.js';
import { initCommand } from './init.js';
import { keyCommands } from './key.js';
import { leaseCommands } from './lease.js';
import { lockCommand } from './lock.js';
import { memberCommands } from './member.js';
import { policyCommands } from './policy.js';
import { profileCommands } from './profile.js';
import { quotaCommands } from './quota.js';
import { repairCommand } from './repair.js';
import { restoreCommand } from './restore.js';
import { serveCommand } from './serve.js';
import { sessionCommands } from './session.js';
import { settingsCommands } from './settings.js';
import { shardCommands } from './shard.js';
import { snapshotCommand } from './snapshot.js';
import { statusCommand } from './status.js';
import { topCommand } from './top.js';
import { transferCommand } from './transfer.js';
import { unsafeRecoverCommand } from './unsafe-recover.js';
import { verifyCommand } from './verify.js';
import { watchCommand } from './watch.js';

export const COMMANDS: readonly CommandSpec[] = [
  devCommand,
  lockCommand,
  getCommand,
  listCommand,
  explainCommand,
  watchCommand,
  ...auditCommands,
  electCommand,
  statusCommand,
  topCommand,
  verifyCommand,
  repairCommand,
  snapshotCommand,
  backupCommand,
  restoreCommand,
  unsafeRecoverCommand,
  ...keyCommands,
  transferCommand,
  ...memberCommands,
  ...shardCommands,
  ...leaseCommands,
  ...sessionCommands,
  adminListCommand,
  ...adminCommands,
  shortenGraceCommand,
  ...authCommands,
  ...quotaCommands,
  ...policyCommands,
  ...settingsCommands,
  ...guardCommands,
  ...guardProxyCommands,
  drillCommand,
  ...profileCommands,
  completionCommand,
  ...certsCommands,
  serveCommand,
  initCommand,
];
