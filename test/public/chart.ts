/** Lists the values of the Helm chart: what its schema accepts, and which have a default. */
import { parse } from 'yaml';
import type { ReadFile } from './record.js';

const CHART = 'docs/deploy/chart';

interface Schema {
  readonly $ref?: string;
  readonly definitions?: Record<string, Schema>;
  readonly type?: string | string[];
  readonly enum?: unknown[];
  readonly required?: string[];
  readonly properties?: Record<string, Schema>;
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
}

function schemaLines(top: Schema, path: string, given: Schema): string[] {
  const schema = given.$ref === undefined ? given : top.definitions![given.$ref.split('/').pop()!]!;
  const { type = [], required = [], properties = {}, items } = schema;
  const others = schema.additionalProperties ?? true;
  const isMap = type.includes('object') && others !== false;
  const linesAt = (step: string, part: Schema) => schemaLines(top, `${path}${step}`, part);
  const optional = Object.keys(properties).filter((key) => !required.includes(key));
  return [
    path,
    ...[type].flat().map((each) => `${path}: ${each}`),
    ...(schema.enum ?? []).map((each) => `${path} = ${JSON.stringify(each)}`),
    ...optional.map((key) => `${path}.${key} is optional`),
    ...Object.entries(properties).flatMap(([key, each]) => linesAt(`.${key}`, each)),
    ...(items === undefined ? [] : linesAt('[]', items)),
    ...(isMap ? linesAt('.*', others === true ? {} : others) : []),
  ];
}

/** The dotted path of each value in a values.yaml that has no values below it. */
export function leavesOf(values: object): string[] {
  return Object.entries(values).flatMap(([key, value]) => {
    const below = value?.constructor === Object ? leavesOf(value) : [];
    return below.length === 0 ? [key] : below.map((path) => `${key}.${path}`);
  });
}

export function chartNames(read: ReadFile): string[] {
  const schema: Schema = JSON.parse(read(`${CHART}/values.schema.json`));
  const defaults = leavesOf(parse(read(`${CHART}/values.yaml`)));
  return [
    ...schemaLines(schema, 'values', schema),
    ...defaults.map((path) => `values.${path} has a default`),
  ];
}
