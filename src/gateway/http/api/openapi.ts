/** Generates the OpenAPI 3.1 document from the route table. */

import { ERROR_ROWS } from '../../../schema/errors.js';
import { HTTP_BATCH_ITEMS_MAX } from '../../limits.js';
import { ITEM_HEADERS, ITEM_KINDS } from './batch-items.js';
import { COUNT, ID, listOf, nullable, ref, type Schema } from './json-schema.js';
import { HTTP_SCHEMAS } from './json-schemas.js';
import { addedAt, withNewMembersLast } from './member-order.js';
import { HttpHeader, type Parameter, pathParameter, type Route } from './route.js';
import { SCOPE_MEANINGS, scopeOf } from './route-scopes.js';
import { ROUTES } from './routes.js';
import { shardParametersOf } from './shard-parameters.js';

const SCHEMA_OF: { readonly [type in Parameter['type']]: Schema } = {
  text: { type: 'string' },
  count: COUNT,
  flag: { type: 'boolean' },
  id: ID,
  names: { type: 'array', items: { type: 'string' } },
  counts: { ...listOf(COUNT), minItems: 1 },
  items: { ...listOf(ref('BatchItem')), minItems: 1, maxItems: HTTP_BATCH_ITEMS_MAX },
};

/** Client certificates are described in prose, because NSwag stops at the scheme `mutualTLS`. */
const SECURITY_SCHEMES = { bearer: { type: 'http', scheme: 'bearer' } };

const DESCRIPTION =
  'A distributed lock service. Times are cluster time in ms, 0 at bootstrap. ' +
  'While authentication is on, send a bearer token or present a TLS client certificate. ' +
  'Every route also accepts the header Holdfast-Cluster, with the id of the expected cluster. ' +
  'The response headers Holdfast-Node, Holdfast-Leader and Holdfast-Term name the node that ' +
  'served the request, its leader and its Raft term. ' +
  'Later releases may add members to responses, and values to each x-extensible-enum.';

/** The statuses of error responses. */
const ERROR_STATUSES: readonly number[] = [
  ...new Set([
    404,
    405,
    500,
    ...ERROR_ROWS.filter((row) => row.number < 60).map((row) => row.status),
  ]),
].sort((left, right) => left - right);

function json(schema: Schema): Schema {
  return { content: { 'application/json': { schema } } };
}

function header(name: string, isNeeded: boolean, schema: Schema, description: string): Schema {
  return { name, in: 'header', required: isNeeded, schema, description };
}

function headersOf(route: Route): Schema[] {
  const headers: Schema[] = [];
  if (route.isNamed) {
    const text =
      'Requests with the same key take effect once and get the same response. Never share a key ' +
      'between workers. If absent, the node generates one and returns it.';
    headers.push(header(HttpHeader.Key, false, { type: 'string', maxLength: 64 }, text));
  }
  const isBatch = route.id === 'batch';
  if (route.session !== 'none' || isBatch) {
    const isNeeded = route.session === 'path';
    headers.push(header(HttpHeader.Secret, isNeeded, SCHEMA_OF.id, 'Secret of the session.'));
  }
  if (route.kind === 'leader' || route.kind === 'read' || isBatch) {
    const text = 'How long to wait for a decision, in ms: 1 to 60,000. Default 10,000.';
    headers.push(header(HttpHeader.Deadline, false, SCHEMA_OF.count, text));
    const trace = { type: 'string' };
    headers.push(header(HttpHeader.Trace, false, trace, 'W3C Trace Context.'));
  }
  return headers;
}

function parametersOf(route: Route): Schema[] {
  const parameters: Schema[] = [];
  const name = pathParameter(route.path);
  if (name !== '') {
    const schema = name === 'lease_id' || name === 'session_id' ? SCHEMA_OF.id : SCHEMA_OF.text;
    parameters.push({ name, in: 'path', required: true, schema });
  }
  for (const { name: key, type, isNeeded, meaning } of [
    ...route.query,
    ...shardParametersOf(route),
  ]) {
    const schema = SCHEMA_OF[type];
    parameters.push({ name: key, in: 'query', required: isNeeded, schema, description: meaning });
  }
  return [...parameters, ...headersOf(route)];
}

function objectOf(parameters: readonly Parameter[], more: Schema = {}): Schema {
  const properties: { [name: string]: Schema } = {};
  for (const { name, type, meaning, field, isNeeded, level } of parameters) {
    const words = field?.words ? { enum: field.words } : null;
    const schema = { ...SCHEMA_OF[type], ...words, description: meaning };
    // Null means absent. Without it, a generated client sends 0 for each number that is not set.
    properties[name] = addedAt(field?.level ?? level, isNeeded ? schema : nullable(schema));
  }
  const required = parameters.filter((field) => field.isNeeded).map((field) => field.name);
  const all = { ...more, ...properties };
  return { type: 'object', properties: all, required, additionalProperties: false };
}

const [ACQUIRE_ITEM, RELEASE_ITEM] = ITEM_KINDS.map(({ parameters }) => objectOf(parameters));
const BATCH_SCHEMAS = {
  BatchItem: objectOf(ITEM_HEADERS, {
    acquire: nullable(ref('BatchAcquire')),
    release: nullable(ref('BatchRelease')),
  }),
  BatchAcquire: ACQUIRE_ITEM,
  BatchRelease: RELEASE_ITEM,
};

/** The body of a route's successful response. */
function successOf({ answer, media = 'text/plain' }: Route): Schema {
  if (answer !== '') return json(ref(answer));
  const type = media === 'application/json' ? 'object' : 'string';
  return { content: { [media]: { schema: { type } } } };
}

function answersOf(route: Route): Schema {
  const good = successOf(route);
  const answers: { [status: string]: Schema } = { 200: { description: route.meaning, ...good } };
  if (route.id === 'readyz') answers['503'] = { description: 'not ready', ...json(ref('Ready')) };
  if (route.body.some(({ name }) => name === 'answer_queued')) {
    answers['202'] = { description: 'queued; only with answer_queued', ...json(ref('Queued')) };
  }
  if (route.verb === null) return answers;
  for (const status of ERROR_STATUSES) {
    answers[status] = { description: 'refused', ...json(ref('Error')) };
  }
  return answers;
}

/** `version` is Holdfast's version. */
export function openApiOf(version: string): Schema {
  const paths: { [path: string]: { [method: string]: Schema } } = {};
  for (const route of ROUTES) {
    const methods = paths[route.path] ?? {};
    paths[route.path] = methods;
    methods[route.method.toLowerCase()] = {
      operationId: route.id,
      summary: route.meaning,
      description: `With shards: ${SCOPE_MEANINGS[scopeOf(route)]}`,
      'x-holdfast-scope': scopeOf(route),
      ...(route.verb === null ? { security: [] } : { 'x-holdfast-verb': route.verb }),
      parameters: parametersOf(route),
      ...(route.method === 'POST' && {
        requestBody: { required: true, ...json(objectOf(route.body)) },
      }),
      responses: answersOf(route),
    };
  }
  return withNewMembersLast({
    openapi: '3.1.0',
    info: {
      title: 'Holdfast',
      version,
      description: DESCRIPTION,
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    servers: [{ url: '/' }],
    paths,
    // Credentials are needed only while authentication is on.
    security: [{}, { bearer: [] }],
    components: {
      schemas: { ...HTTP_SCHEMAS, ...BATCH_SCHEMAS },
      securitySchemes: SECURITY_SCHEMES,
    },
  });
}
