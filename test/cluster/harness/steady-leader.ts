/**
 * Makes elections depend on what a test does and not on how busy the machine is.
 *
 * A node suspects its leader after 300 to 600 ms of silence, which an overloaded machine causes by
 * itself. With this environment a silent node counts as heard while its process exists and is not
 * stopped (steady-leader-preload.ts). A node that is killed, terminated or stopped is still
 * detected by the product's own timeouts. Not for tests that cut links.
 */
import { pathToFileURL } from 'node:url';
import { compiledFile } from '../../repo/paths.js';

/**
 * The environment for the nodes of one cluster, or for a program that starts them.
 *
 * @param directory an existing directory that no other running cluster uses
 */
export function steadyLeaderEnvironment(directory: string): Record<string, string> {
  const preload = pathToFileURL(compiledFile('test/cluster/harness/steady-leader-preload.ts')).href;
  return {
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=${preload}`.trim(),
    HOLDFAST_TEST_ROLES_FOLDER: directory,
  };
}
