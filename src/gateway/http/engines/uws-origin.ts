/** The origin of a uWebSockets.js connection, with its address written as node:net writes it. */
import { SocketAddress } from 'node:net';
import { type Origin, UNKNOWN_ORIGIN } from '../../../replica/base/origin.js';
import type { UwsResponse } from './uws-library.js';

const IPV4_BYTES = 4;
const IPV6_BYTES = 16;
const IPV4_MAPPED = Buffer.from('00000000000000000000ffff', 'hex');

/** Consecutive requests mostly come from one address. */
let last = { bytes: Buffer.alloc(0), origin: UNKNOWN_ORIGIN };

function textOf(bytes: Buffer): string {
  if (bytes.length === IPV4_BYTES) return bytes.join('.');
  if (bytes.length !== IPV6_BYTES) return '';
  if (IPV4_MAPPED.equals(bytes.subarray(0, -IPV4_BYTES)))
    return textOf(bytes.subarray(-IPV4_BYTES));
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

export function uwsOriginOf(response: UwsResponse): Origin {
  const bytes = Buffer.from(response.getRemoteAddress());
  if (!bytes.equals(last.bytes)) {
    last = { bytes: Buffer.from(bytes), origin: { ...UNKNOWN_ORIGIN, address: textOf(bytes) } };
  }
  return last.origin;
}
