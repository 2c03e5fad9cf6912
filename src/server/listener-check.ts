/** Finds a node that listens only on IPv4, although others will dial it over IPv6. */
import { isIPv6 } from 'node:net';
import { isLoopback } from '../net/dial.js';
import { lookUp } from '../net/name-lookup.js';
import type { NodeAddresses } from './serve-options.js';

/** Looks the node's own names up, and calls `warn` for each port that they do not lead to. */
export function checkListeners(options: NodeAddresses, warn: (text: string) => void): void {
  const self = options.members.find(({ nodeId }) => nodeId === options.nodeId);
  for (const name of ['peer', 'client'] as const) {
    const { host, port } = options[name];
    if (self === undefined || host !== '0.0.0.0') continue;
    const advertised = self[name];
    lookUp(advertised.host, advertised.port, (_error, addresses) => {
      // A machine may resolve its own name to 127.0.1.1, which other machines do not.
      const outer = addresses.filter((address) => !isLoopback(address));
      if (outer.length === 0 || !outer.every(isIPv6)) return;
      warn(
        `${advertised.host} has no IPv4 address, but the ${name} port listens on 0.0.0.0, which ` +
          `accepts only IPv4. Give --${name} "[::]:${port}"`,
      );
    });
  }
}
