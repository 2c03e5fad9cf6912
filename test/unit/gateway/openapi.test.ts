/** What code generators need of the OpenAPI document. */
import { Ajv2020 } from 'ajv/dist/2020.js';
import t from 'tap';
import type { Schema } from '../../../src/gateway/http/api/json-schema.js';
import { openApiOf } from '../../../src/gateway/http/api/openapi.js';
import { withExactSchemas } from '../../cluster/harness/exact-schemas.js';

const document = openApiOf('0');
const schemas = (document['components'] as Schema)['schemas'] as Schema;
/** These three describe a request. */
const { BatchItem: _item, BatchAcquire: _acquire, BatchRelease: _release, ...responses } = schemas;

/** The paths of the objects below `part` for which `isWanted` holds. */
function find(part: unknown, isWanted: (schema: Schema) => boolean, path = ''): string[] {
  if (typeof part !== 'object' || part === null) return [];
  const below = Object.entries(part).flatMap(([key, each]) =>
    find(each, isWanted, `${path}/${key}`),
  );
  return isWanted(part as Schema) ? [path, ...below] : below;
}

t.test('every component is a valid JSON Schema', async (t) => {
  const ajv = new Ajv2020();
  const invalid = Object.values(schemas as object).filter((each) => !ajv.validateSchema(each));
  t.strictSame(invalid, []);
});

t.test('every integer has 64 bits', async (t) => {
  const isNarrow = ({ type, format }: Schema) =>
    [type].flat().includes('integer') && format !== 'int64';
  t.strictSame(find(document, isNarrow), []);
});

t.test('every enum and constant has a type', async (t) => {
  const lacksType = (each: Schema) => ('enum' in each || 'const' in each) && !('type' in each);
  t.strictSame(find(document, lacksType), []);
});

t.test('the only union is that of a component and null', async (t) => {
  const isOther = ({ anyOf, oneOf }: Schema) =>
    anyOf !== undefined || (Array.isArray(oneOf) && !('$ref' in oneOf[0]));
  t.strictSame(find(document, isOther), []);
});

t.test('there is no scheme mutualTLS, at which generators stop', async (t) => {
  t.strictSame(
    find(document, ({ type }) => type === 'mutualTLS'),
    [],
  );
});

t.test('an optional member of a request may be null, so that no client sends 0', async (t) => {
  const hasFault = ({ properties = {}, required }: Schema) =>
    Object.entries(properties as object).some(
      ([name, { type }]) => type.includes('null') === (required as string[]).includes(name),
    );
  t.strictSame(find(document['paths'], hasFault), []);
});

t.test('responses may gain members, and values except in two fixed lists', async (t) => {
  t.strictSame(
    find(responses, (each) => each['additionalProperties'] === false),
    [],
  );
  t.strictSame(
    find(responses, (each) => 'enum' in each),
    ['/Check/properties/verdict', '/Error/properties/error/properties/outcome'],
  );
});

t.test('only the tests reject an undeclared member or value', async (t) => {
  const error = { code: 'LOCK_BUSY', message: '', retryable: true, outcome: 'none' };
  const changes = [
    {},
    { later: 1 },
    { leader: { node_id: 1, address: '', later: 1 } },
    { code: 'LATER' },
    { code: null },
  ];
  const verdicts = (schemas: object) => {
    const ajv = new Ajv2020({ strict: false, validateFormats: false }).addSchema(schemas, 'api');
    return changes.map((change) =>
      ajv.validate('api#/components/schemas/Error', { error: { ...error, ...change } }),
    );
  };
  t.strictSame(verdicts(document), [true, true, true, true, false]);
  t.strictSame(verdicts(withExactSchemas(document)), [true, false, false, false, false]);
});

type Operation = { operationId: string; parameters: Schema[]; responses: Record<string, Schema> };
const operations = Object.values(document['paths'] as object).flatMap<Operation>(Object.values);

t.test('a route that takes a parameter or a header can refuse it, or fail', async (t) => {
  const lacking = operations.filter(({ parameters, responses }) => {
    return parameters.length > 0 && !('400' in responses && '500' in responses);
  });
  t.strictSame(
    lacking.map(({ operationId }) => operationId),
    [],
  );
});

t.test('no JSON response is described as a string', async (t) => {
  const isText = (each: Schema) =>
    (each['application/json'] as { schema: Schema } | undefined)?.schema['type'] === 'string';
  t.strictSame(find(document['paths'], isText), []);
});
