/** Lists the public names of the running service: protocol, HTTP, CLI, metrics and settings. */
import { readFileSync } from 'node:fs';
import { COMMANDS } from '../../src/cli/commands/table.js';
import { openApiOf } from '../../src/gateway/http/api/openapi.js';
import { HttpHeader, WEBSOCKET_PATH } from '../../src/gateway/http/api/route.js';
import { DRILL_NAMES } from '../../src/ops/drills/names.js';
import { CLI_CODES } from '../../src/ops/terminal/exit-codes.js';
import { COMMAND_ROWS } from '../../src/schema/commands.js';
import { ERROR_ROWS } from '../../src/schema/errors.js';
import { EventKind, LeaseEnd, MembersAction } from '../../src/schema/events.js';
import { faultField } from '../../src/schema/faults.js';
import { ErrorReason } from '../../src/schema/reasons.js';
import { SettingNumber } from '../../src/schema/settings.js';
import { filesBelow, projectFile } from '../repo/paths.js';
import { metricsText } from '../unit/observe/metrics-text.js';

const FAULTS_MAX = 256;

function numbered(title: string, numbers: object): string[] {
  return Object.entries(numbers).map(([name, number]) => `${title} ${name} = ${number}`);
}

function protocolNames(): string[] {
  const commands = COMMAND_ROWS.flatMap(({ name, number, fields, replyFields }) => [
    `command ${name} = ${number}`,
    ...fields.map((field, at) => `command ${name} field ${at} ${field.name}`),
    ...replyFields.map((field, at) => `command ${name} reply ${at} ${field.name}`),
  ]);
  const faults = Array.from({ length: FAULTS_MAX }, (_, fault) => faultField(fault));
  return [
    ...commands,
    ...faults.filter(Boolean).map((field) => `bad_request field ${field}`),
    ...ERROR_ROWS.map(({ code, number, status }) => `error ${code} = ${number}, HTTP ${status}`),
    ...Object.values(ErrorReason).map((reason) => `error reason ${reason}`),
    ...numbered('event', EventKind),
    ...numbered('lease end', LeaseEnd),
    ...numbered('members action', MembersAction),
    ...numbered('setting', SettingNumber),
  ];
}

/** Every property, parameter and enum value below a part of the OpenAPI document. */
function schemaNames(path: string, part: unknown): string[] {
  if (typeof part !== 'object' || part === null) return [];
  const { properties = {}, ...rest } = part as Record<string, object>;
  const values = Object.values(rest['enum'] ?? rest['x-extensible-enum'] ?? []);
  const parameter = 'in' in part && 'name' in part ? [`${path} ${part.in} ${part.name}`] : [];
  return [
    ...parameter,
    ...values.filter((value) => value !== null).map((value) => `${path} = ${value}`),
    ...Object.entries(properties).flatMap(([name, schema]) => [
      `${path}.${name}`,
      ...schemaNames(`${path}.${name}`, schema),
    ]),
    ...Object.values(rest).flatMap((each) => schemaNames(path, each)),
  ];
}

function httpNames(): string[] {
  const { paths, components } = openApiOf('0') as Record<string, Record<string, object>>;
  const routes = Object.entries(paths!).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => {
      const route = `route ${method.toUpperCase()} ${path}`;
      // A generator makes each parameter an argument, so even an optional new one breaks callers.
      const parameters = (operation.parameters ?? []).map(({ name }: { name: string }) => name);
      return [
        `${route} id ${operation.operationId}`,
        `${route} arguments (${parameters.join(', ')})`,
        ...schemaNames(route, operation),
      ];
    }),
  );
  const bodies = Object.entries(components!['schemas']!);
  return [
    ...routes,
    ...bodies.flatMap(([name, schema]) => schemaNames(`json ${name}`, schema)),
    // The document has neither this route nor every header.
    `route GET ${WEBSOCKET_PATH}`,
    ...Object.values(HttpHeader).map((name) => `header ${name}`),
  ];
}

function cliNames(): string[] {
  const sources = filesBelow('src').map((file) => readFileSync(projectFile(file), 'utf8'));
  const variables = sources.join('').match(/\bHOLDFAST_[A-Z_]*[A-Z]\b/g) ?? [];
  return [
    ...COMMANDS.flatMap(({ path, options }) => [
      `cli ${path.join(' ')}`,
      // An option that may be repeated also takes a single text.
      ...options.flatMap(({ name, kind }) =>
        (kind === 'list' ? [kind, 'text'] : [kind]).map(
          (as) => `cli ${path.join(' ')} --${name} (${as})`,
        ),
      ),
    ]),
    ...Object.entries(CLI_CODES).map(([code, { status }]) => `cli code ${code} = ${status}`),
    ...DRILL_NAMES.map((name) => `drill ${name}`),
    ...variables.map((name) => `environment ${name}`),
  ];
}

async function monitoringNames(): Promise<string[]> {
  const text = await metricsText();
  const alerts = readFileSync(projectFile('docs/monitoring/alerts.yml'), 'utf8');
  const labels = [...text.matchAll(/^(holdfast_\w+)\{(.*)\}/gm)].flatMap(([, name, list]) =>
    [...list!.matchAll(/(\w+)="/g)].map(([, label]) => `metric ${name} label ${label}`),
  );
  return [
    ...[...text.matchAll(/^# TYPE (holdfast_.*)$/gm)].map(([, metric]) => `metric ${metric}`),
    ...labels,
    ...[...alerts.matchAll(/- alert: (\w+)/g)].map(([, name]) => `alert ${name}`),
  ];
}

export async function serviceNames(): Promise<string[]> {
  return [...protocolNames(), ...httpNames(), ...cliNames(), ...(await monitoringNames())];
}
