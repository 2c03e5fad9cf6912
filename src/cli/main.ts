#!/usr/bin/env node
/**
 * The `holdfast` program: runs the command that its arguments name and exits with its exit code.
 *
 * Only that command is imported, because loading files takes most of the time of a short command.
 */
export {};

const args = process.argv.slice(2);
if (args[0] === 'lock') {
  await import('./start-lock.js');
} else {
  const { start } = await import('./start.js');
  await start(args, async () => {
    const named = await (await import('./commands/loaders.js')).loadNamedCommands(args);
    return named ?? (await import('./commands/table.js')).COMMANDS;
  });
}
