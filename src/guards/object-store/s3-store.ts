/**
 * An object store over the S3 API: GET, PUT with If-Match or If-None-Match, DELETE.
 *
 * GET and DELETE are retried here. PUT is not: if the first attempt was applied, the second fails
 * its condition, which would read as "nothing was written". The guard rereads the head before it
 * retries.
 */
import { brand } from '../../client/brand.js';
import { badRequest } from '../../client/errors.js';
import { LONE_SURROGATE } from '../../wire/msgpack/utf8.js';
import {
  checkBoolean,
  checkFunction,
  checkObject,
  checkString,
  checkTimeout,
  wrongArgument,
} from '../arguments.js';
import { Deadline } from '../deadline.js';
import {
  checkBody,
  checkHeaderValue,
  DOT_SEGMENT,
  type ObjectStore,
  type PutOptions,
  type StoredObject,
} from './object-store.js';
import { withRetries } from './retry.js';
import {
  checkCredentials,
  errorOf,
  type S3Answer,
  S3Client,
  type S3CredentialsProvider,
  type S3Request,
  type S3Transport,
  storeCodeOf,
} from './s3-client.js';
import { ObjectStoreError } from './store-error.js';

export { ObjectStoreError };

interface S3Settings {
  /** Such as `https://s3.eu-central-1.amazonaws.com`; the bucket follows in the path. */
  readonly endpoint: string;
  readonly bucket: string;
  /** Default: the region in the endpoint's host name, else `us-east-1`. */
  readonly region?: string | undefined;
  /** How long one request may take, ms, with its retries. Default 10,000. */
  readonly requestMsMax?: number;
  /**
   * False for servers that compare If-Match without its quotes, such as Ceph 16. Default true. The
   * command line takes HOLDFAST_S3_UNQUOTED_ETAGS=1 for that.
   */
  readonly quotesEtags?: boolean;
  /** Sends a signed request. Default: the global `fetch`. */
  readonly transport?: S3Transport;
}

/** Options with fixed credentials. */
export interface S3StoreOptions extends S3Settings {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

/** Options with credentials that expire, such as those of a role. */
export interface S3ProviderOptions extends S3Settings {
  readonly credentials: S3CredentialsProvider;
}

const REQUEST_MS_DEFAULT = 10_000;
const KEY_BYTES_MAX = 1_024;
/** 412: the condition failed. 409: a concurrent write conflicted. */
const CONDITION_FAILED = [409, 412];
const PERMISSIONS: Readonly<Record<S3Request['method'], string>> = {
  GET: 'the guard needs s3:GetObject, and s3:ListBucket, without which a missing key is 403 too',
  PUT: 'the guard needs s3:PutObject and s3:GetObject on the key and on KEY.*',
  DELETE: 'the guard needs s3:DeleteObject on KEY.*',
};

/** Its methods reject BAD_REQUEST for a wrong argument, and ObjectStoreError otherwise. */
export class S3Store implements ObjectStore {
  readonly #client: S3Client;
  readonly #base: string;
  readonly #requestMsMax: number;
  readonly #quotesEtags: boolean;

  constructor(options: S3StoreOptions | S3ProviderOptions) {
    checkObject('options', options);
    const { transport = (request, signal) => fetch(request, { signal }) } = options;
    checkFunction('transport', transport);
    const region = checkHeaderValue('region', options.region ?? '') || undefined;
    this.#client = new S3Client(providerOf(options), region, transport);
    this.#base = `${checkEndpoint(options.endpoint)}/${encodeBucket(options.bucket)}`;
    this.#requestMsMax = checkTimeout('requestMsMax', options.requestMsMax ?? REQUEST_MS_DEFAULT);
    this.#quotesEtags = checkBoolean('quotesEtags', options.quotesEtags ?? true);
  }

  checkKey(key: string, suffixBytes = 0): void {
    const bytes = Buffer.byteLength(checkString('key', key));
    const bytesMax = KEY_BYTES_MAX - suffixBytes;
    if (bytes < 1 || bytes > bytesMax) {
      throw badRequest('key', `key has ${bytes} bytes, wanted 1 to ${bytesMax}`);
    }
    if (LONE_SURROGATE.test(key)) throw badRequest('key', 'key has half a surrogate pair');
    // S3 treats dot segments as text, but URL parsers resolve them, even to outside the bucket.
    if (DOT_SEGMENT.test(key)) throw wrongArgument('key', key, 'no segment "." or ".."');
  }

  async get(key: string): Promise<StoredObject | null> {
    const answer = await this.#request({ method: 'GET', url: this.#urlOf(key) }, [200, 404]);
    if (answer.status === 404) return null;
    const { body, headers } = answer;
    const etag = headers.get('etag');
    if (etag === null) {
      throw new ObjectStoreError(200, `GET ${key} came without an ETag`, { isHarmless: true });
    }
    const expiryRule = expiryRuleOf(headers);
    return expiryRule === undefined ? { body, etag } : { body, etag, expiryRule };
  }

  async put(key: string, body: Uint8Array, options: PutOptions): Promise<boolean> {
    checkObject('options', options);
    const { condition, contentType = 'application/octet-stream' } = options;
    const headers: Record<string, string> = {
      'content-type': checkHeaderValue('contentType', contentType),
    };
    if (condition === null) headers['if-none-match'] = '*';
    else headers['if-match'] = this.#matchOf(condition);
    const request = { url: this.#urlOf(key), headers, body: checkBody(body) };
    // 404: If-Match on an object that is gone.
    const expected = [200, 404, ...CONDITION_FAILED];
    const answer = await this.#request({ method: 'PUT', ...request }, expected);
    if (answer.status !== 200) return false;
    const expiryRule = expiryRuleOf(answer.headers);
    if (expiryRule !== undefined) options.onExpiryRule?.(expiryRule);
    return true;
  }

  async delete(key: string): Promise<void> {
    await this.#request({ method: 'DELETE', url: this.#urlOf(key) }, [200, 202, 204, 404]);
  }

  /** Creates the bucket unless it exists. Meant for tests and experiments. */
  async createBucket(): Promise<void> {
    await this.#request({ method: 'PUT', url: this.#base }, [200, 409]);
  }

  #matchOf(condition: string): string {
    const etag = checkHeaderValue('condition', condition);
    // A store could take an empty header for no condition.
    if (etag.trim() === '') throw wrongArgument('condition', etag, 'an ETag or null');
    return this.#quotesEtags ? etag : etag.replaceAll('"', '');
  }

  #urlOf(key: string): string {
    this.checkKey(key);
    return `${this.#base}/${key.split('/').map(encodeURIComponent).join('/')}`;
  }

  async #request(request: S3Request, expected: readonly number[]): Promise<S3Answer> {
    const { method } = request;
    const deadline = new Deadline(this.#requestMsMax);
    const attempt = async (): Promise<S3Answer> => {
      const answer = await this.#client.send(request, deadline.signal);
      const { status } = answer;
      const isBucketMissing = status === 404 && storeCodeOf(answer) === 'NoSuchBucket';
      if (expected.includes(status) && !isBucketMissing) return answer;
      const isDenied = status === 403 && ['', 'AccessDenied'].includes(storeCodeOf(answer));
      throw errorOf(method, answer, isDenied ? PERMISSIONS[method] : '');
    };
    try {
      return await (method === 'PUT' ? attempt() : withRetries(attempt));
    } finally {
      deadline.cancel();
    }
  }
}
brand(S3Store, 'S3Store');

/**
 * The lifecycle rule that will delete the object of a reply. S3 names no rule for noncurrent
 * versions in this header, and a directory bucket answers `NotImplemented`.
 */
function expiryRuleOf(headers: Headers): string | undefined {
  const expiration = headers.get('x-amz-expiration') ?? '';
  if (!expiration.includes('expiry-date=')) return undefined;
  return /rule-id="([^"]*)"/.exec(expiration)?.[1] ?? '';
}

function providerOf(options: S3StoreOptions | S3ProviderOptions): S3CredentialsProvider {
  const { credentials, accessKeyId } = options as Partial<S3StoreOptions & S3ProviderOptions>;
  if (credentials !== undefined && accessKeyId === undefined) {
    checkFunction('credentials', credentials);
    return credentials;
  }
  if (typeof credentials === 'function') {
    throw badRequest('credentials', 'give either credentials or accessKeyId, not both');
  }
  const fixed = checkCredentials(options as S3StoreOptions);
  return () => fixed;
}

function checkEndpoint(endpoint: string): string {
  const isWeb = typeof endpoint === 'string' && /^https?:\/\/[^?#@]+$/i.test(endpoint);
  if (isWeb && URL.canParse(endpoint)) return endpoint.replace(/\/$/, '');
  throw badRequest('endpoint', 'endpoint must be an http(s) URL without user, query or fragment');
}

function encodeBucket(bucket: string): string {
  const isText = typeof bucket === 'string' && !LONE_SURROGATE.test(bucket);
  if (isText && !['', '.', '..'].includes(bucket)) return encodeURIComponent(bucket);
  throw wrongArgument('bucket', bucket, 'the name of a bucket');
}
