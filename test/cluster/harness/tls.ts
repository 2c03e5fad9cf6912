/** Certificates and TLS callers for tests. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import {
  createAuthority,
  issue,
  type KeyPair,
  type Subject,
  type Validity,
  validFor,
} from '../../../src/ops/certificates/issue.js';

export interface Pem extends KeyPair {
  readonly ca: string;
}

export const EXPIRED: Validity = { notBefore: new Date('2001'), notAfter: new Date('2002') };

export class TestCa {
  private constructor(readonly pair: KeyPair) {}

  static async create(): Promise<TestCa> {
    return new TestCa(await createAuthority(validFor(365)));
  }

  /** The CA in a directory of `holdfast certs`. */
  static read(directory: string): TestCa {
    const read = (name: string): string => readFileSync(path.join(directory, name), 'utf8');
    return new TestCa({ cert: read('ca.crt'), key: read('ca.key') });
  }

  node(nodeId: number, validity?: Validity, hosts = ['127.0.0.1']): Promise<Pem> {
    return this.issue({ nodeId, hosts }, validity);
  }

  client(principal: string, validity?: Validity): Promise<Pem> {
    return this.issue({ principal }, validity);
  }

  private async issue(subject: Subject, validity = validFor(365)): Promise<Pem> {
    return { ...(await issue(this.pair, subject, validity)), ca: this.pair.cert };
  }
}

/** Writes the three files into `directory`, and returns their paths. */
export function writePem(directory: string, pem: Pem): Pem {
  mkdirSync(directory, { recursive: true });
  const write = (part: keyof Pem): string => {
    writeFileSync(path.join(directory, part), pem[part]);
    return path.join(directory, part);
  };
  return { cert: write('cert'), key: write('key'), ca: write('ca') };
}

export function tlsFlags({ cert, key, ca }: Pem): string[] {
  return [`--tls-cert=${cert}`, `--tls-key=${key}`, `--tls-ca=${ca}`];
}

/** Sends GET, or POST with a body, on a connection of its own. */
export function open(
  url: string,
  pem: Partial<Pem> = {},
  body?: object,
  token?: string,
): Promise<http.IncomingMessage> {
  const { request } = url.startsWith('https') ? https : http;
  const method = body === undefined ? 'GET' : 'POST';
  const headers = {
    'content-type': 'application/json',
    ...(token && { authorization: `Bearer ${token}` }),
  };
  return new Promise((resolve, reject) => {
    request(url, { ...pem, method, headers, agent: false }, resolve)
      .on('error', reject)
      .end(body && JSON.stringify(body));
  });
}

/** Like open, and reads the whole response. */
export async function ask(
  ...args: Parameters<typeof open>
): Promise<{ status: number; body: string }> {
  const response = await open(...args);
  return { status: response.statusCode ?? 0, body: await text(response) };
}
