/**
 * The layering rules of src, and their check.
 *
 * `reach` lists what each layer may import; anything else is refused, type imports included. Each
 * third-party package is imported by one file, so that it can be replaced in one place; guards and
 * the dashboard may have their own.
 */

import {
  cruise,
  type ICruiseResult,
  type IForbiddenRuleType,
  type IModule,
  type IRegularForbiddenRuleType,
} from 'dependency-cruiser';

const BASE = ['limits', 'collections', 'schema'];
const PROTOCOL = [...BASE, 'core', 'wire', 'views', 'observe'];
const NODE = [...PROTOCOL, 'replica', 'storage', 'net'];

/** For each part of src: the parts that it may import. */
export const reach: Record<string, readonly string[]> = {
  limits: [],
  collections: ['limits'],
  schema: ['limits', 'collections'],
  core: BASE,
  wire: [...BASE, 'core'],
  views: [...BASE, 'core', 'wire'],
  observe: ['limits', 'collections'],
  replica: PROTOCOL,
  storage: [...PROTOCOL, 'replica'],
  net: [...PROTOCOL, 'replica', 'storage'],
  gateway: NODE,
  workers: NODE,
  server: [...NODE, 'gateway', 'workers'],
  client: [...BASE, 'wire', 'views'],
  guards: [...BASE, 'wire', 'views', 'client'],
  dashboard: ['views'],
  ops: [...NODE, 'workers', 'server', 'client', 'guards'],
  cli: [...BASE, 'wire', 'views', 'observe', 'storage', 'net', 'server', 'client', 'guards', 'ops'],
  testing: ['ops'],
};

/** The directories and files of src/replica, lowest first. Each imports only earlier rows. */
export const replicaLayers: readonly (readonly string[])[] = [
  ['base', 'limits', 'ports', 'counters'],
  ['connections'],
  ['batches'],
  ['members'],
  ['quotas'],
  ['events', 'metrics'],
  ['access'],
  ['snapshot'],
  ['read'],
  ['handshake'],
  ['write'],
  ['sync'],
  ['dispatch'],
  ['state', 'timers', 'turn', 'replica'],
];

/** The directories and files of src/gateway, in the same way. */
export const gatewayLayers: readonly (readonly string[])[] = [
  ['limits'],
  ['upstream'],
  ['health'],
  ['http/api'],
  ['http/requests'],
  ['http/engines'],
  ['http/routes'],
  ['http/streams'],
  ['shards'],
  ['http/batches'],
  ['http/http-gateway', 'http/dashboard-assets'],
];

/** Single files that a part may import beyond its reach. The client package must stay small. */
const singleFiles: Record<string, readonly string[]> = {
  client: ['^src/net/(dial|bearer-token|key-set|name-(lookup|servers)|tls/pem-text)\\.ts$'],
};

/** Parts that see only their arguments: no Node module, whatever its name. */
const withoutNode = ['limits', 'collections', 'schema', 'core', 'wire', 'views', 'dashboard'];
/** Parts without third-party packages. Wire is left out: it owns the codec. */
const withoutPackages = ['limits', 'collections', 'schema', 'core', 'views', 'replica'];

function directoryOf(part: string): string {
  return part === 'limits' ? '^src/limits\\.ts$' : `^src/${part}/`;
}

function rule(name: string, from: string, to: IRegularForbiddenRuleType['to']): IForbiddenRuleType {
  return { name, severity: 'error', from: { path: from }, to };
}

function downhillRules(): IForbiddenRuleType[] {
  const rules: IForbiddenRuleType[] = [];
  for (const [part, below] of Object.entries(reach)) {
    const allowed = [...[part, ...below].map(directoryOf), ...(singleFiles[part] ?? [])];
    rules.push(
      rule(`${part}-imports-downhill`, directoryOf(part), { path: '^src/', pathNot: allowed }),
    );
  }
  return rules;
}

function layerRules(part: string, layers: readonly (readonly string[])[]): IForbiddenRuleType[] {
  const pathOf = (names: readonly string[]): string => `^src/${part}/(${names.join('|')})[./]`;
  return layers.map((layer, at) =>
    rule(`${part}-${layer[0]}-imports-downhill`, pathOf(layer), {
      path: `^src/${part}/`,
      pathNot: pathOf(layers.slice(0, at + 1).flat()),
    }),
  );
}

/** The rules as dependency-cruiser takes them. */
export const importRules: IForbiddenRuleType[] = [
  ...downhillRules(),
  ...layerRules('replica', replicaLayers),
  ...layerRules('gateway', gatewayLayers),
  rule('dial-fits-the-client', '^src/net/(dial|name-.*)\\.ts$', {
    path: '^src/',
    pathNot: '^src/(wire/|net/name-)',
  }),
  rule('leases-stand-alone', '^src/client/lease/', {
    path: '^src/client/(acquire|session|shards)/',
  }),
  rule('connections-know-no-failover', '^src/client/connection/', {
    path: '^src/client/(failover|calls)/',
  }),
  rule('failover-knows-no-retries', '^src/client/failover/', { path: '^src/client/calls/' }),
  rule('raft-knows-no-locks', '^src/core/raft/', { path: '^src/core/locks/' }),
  rule('locks-know-no-raft', '^src/core/locks/', { path: '^src/core/raft/' }),
  rule('no-node-modules', `^src/(${withoutNode.join('|')})[./]`, { dependencyTypes: ['core'] }),
  rule('replica-has-no-devices', '^src/replica/', {
    dependencyTypes: ['core'],
    pathNot: '^(node:)?(assert|buffer)$',
  }),
  rule('no-packages', `^src/(${withoutPackages.join('|')})[./]`, { path: 'node_modules' }),
  rule('no-development-packages', '^src/', { dependencyTypes: ['npm-dev', 'npm-no-pkg'] }),
  rule('src-stands-alone', '^src/', { path: '^(test|loadtest|native-bench|dist|dist-test)/' }),
  rule('resolvable', '^src/', { couldNotResolve: true }),
  rule('no-cycles', '^src/', { circular: true }),
];

/** Reads every import below src of the project in `directory`. */
export async function readImports(directory: string): Promise<ICruiseResult> {
  const { output } = await cruise(['src'], {
    baseDir: directory,
    validate: true,
    ruleSet: { forbidden: importRules },
    tsPreCompilationDeps: true,
    doNotFollow: { path: ['node_modules'] },
    exclude: { path: ['\\.mjs$'] },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['node', 'import', 'types'],
    },
  });
  if (typeof output === 'string') throw new Error('dependency-cruiser gave text, wanted a result');
  return output;
}

/** One line for each import that breaks a rule. */
export function brokenRules(result: ICruiseResult): string[] {
  return result.summary.violations.map(
    ({ rule: broken, from, to }) => `${broken.name}: ${from} → ${to}`,
  );
}

function packageOf(module: string): string {
  const words = module.split('/');
  const depth = module.startsWith('@') ? 2 : 1;
  return words.slice(0, depth).join('/');
}

/** One line for each package that more than one file loads, guards and dashboard apart. */
export function sharedPackages(modules: readonly IModule[]): string[] {
  const users = new Map<string, Set<string>>();
  for (const { source, dependencies } of modules) {
    if (!source.startsWith('src/') || /^src\/(guards|dashboard)\//.test(source)) continue;
    for (const { module, dependencyTypes } of dependencies) {
      const isPackage = dependencyTypes.some((type) => type.startsWith('npm'));
      if (!isPackage || dependencyTypes.includes('type-only')) continue;
      const name = packageOf(module);
      users.set(name, (users.get(name) ?? new Set()).add(source));
    }
  }
  const lines: string[] = [];
  for (const [name, files] of users) {
    if (files.size > 1) lines.push(`${name} is imported by ${[...files].sort().join(', ')}`);
  }
  return lines;
}
