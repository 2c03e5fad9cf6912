/** Fetches a small document, directly or through the proxy that the environment names. */

import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { readStart } from '../../../net/read-start.js';
import { type ProxyChoice, proxyFor } from './proxy.js';

const ANSWER_BYTES_MAX = 256 * 1_024;
const HEADERS = { accept: '*/*', 'user-agent': 'holdfast' };

/** No redirect is followed, because it would let somebody else choose the address. */
async function read(url: URL, proxy: ProxyChoice | null, signal: AbortSignal): Promise<string> {
  const { get } = url.protocol === 'https:' ? https : http;
  const agent = proxy && new HttpsProxyAgent(proxy.url, { signal });
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    const request: ClientRequest = get(
      url,
      { agent: agent ?? false, headers: HEADERS, signal },
      resolve,
    );
    request.on('error', reject);
    request.on('proxyConnect', ({ statusCode }: { statusCode: number }) => {
      if (statusCode !== 200) reject(new Error(`the proxy answers with the status ${statusCode}`));
    });
  });
  if (answer.statusCode !== 200) throw new Error(`the answer has the status ${answer.statusCode}`);
  const { text, isWhole } = await readStart(answer, ANSWER_BYTES_MAX);
  if (!isWhole) throw new Error(`the answer exceeds ${ANSWER_BYTES_MAX} bytes`);
  return text;
}

/** Rejects with a short message for the operator. Abort `signal` afterwards to free the socket. */
export async function download(
  address: string,
  signal: AbortSignal,
  environment: NodeJS.ProcessEnv = process.env,
): Promise<string> {
  const url = new URL(address);
  const proxy = proxyFor(url, environment);
  try {
    return await read(url, proxy, signal);
  } catch (error) {
    const { code, message } = (signal.aborted ? signal.reason : error) as NodeJS.ErrnoException;
    const route = proxy === null ? '' : `, through ${proxy.variable}`;
    throw new Error(`${typeof code === 'string' ? code : message}${route}`);
  }
}
