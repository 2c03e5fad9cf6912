/** All commands, in the order of docs/reference/cli.md. Importing this file loads every one. */

import type { CommandSpec } from '../../ops/terminal/command.js';
import { LOADERS, loadCommands } from './loaders.js';

export const COMMANDS: readonly CommandSpec[] = await loadCommands(LOADERS);
