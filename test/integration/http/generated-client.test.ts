/** NSwag generates a C# client from a node's OpenAPI document, with its default settings. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import {
  endWait,
  json,
  memberArguments,
  scratch,
  startRestored,
} from '../../cluster/harness/restored-cluster.js';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { projectWith, run } from '../package/project.js';

const DOTNET = fs.realpathSync(toolPath('dotnet'));
const NSWAG = 'node_modules/nswag/bin/binaries/Net80';
const JSON_LIBRARY = 'Newtonsoft.Json.dll';

const project = await projectWith(t, ['nswag@14.7.1']);
const at = (...names: string[]): string => path.join(project, ...names);
const dotnet = (...words: string[]): Promise<string> =>
  run(project, [DOTNET, ...words], { DOTNET_SYSTEM_GLOBALIZATION_INVARIANT: '1' });

/** The directory of a part of .NET 8. */
function dotnetPart(name: string): string {
  const parent = path.join(path.dirname(DOTNET), name);
  const version = fs.readdirSync(parent).find((each) => each.startsWith('8.'));
  if (version === undefined) throw new Error(`${parent} has no version 8`);
  return path.join(parent, version);
}

/** Writes program.dll. It calls the compiler itself, because `dotnet build` would ask NuGet. */
async function compile(...sources: string[]): Promise<void> {
  fs.copyFileSync(at(NSWAG, JSON_LIBRARY), at(JSON_LIBRARY));
  const pack = path.join(dotnetPart('packs/Microsoft.NETCore.App.Ref'), 'ref/net8.0');
  const libraries = [JSON_LIBRARY, ...fs.readdirSync(pack).filter((name) => name.endsWith('.dll'))];
  const compiler = path.join(dotnetPart('sdk'), 'Roslyn/bincore/csc.dll');
  await dotnet(
    compiler,
    '-warn:0',
    '-out:program.dll',
    `-lib:${pack}`,
    `-r:${libraries}`,
    ...sources,
  );
  const runtimeOptions = { framework: { name: 'Microsoft.NETCore.App', version: '8.0.0' } };
  fs.writeFileSync(at('program.runtimeconfig.json'), JSON.stringify({ runtimeOptions }));
}

/** Resolves with the URL of a restored node, whose tokens are large. */
async function restoredNode(t: Test): Promise<string> {
  const directory = scratch(t);
  const [backup, restored] = [path.join(directory, 'backup'), path.join(directory, 'restored')];
  const old = await Cluster.start({ test: t, nodes: 1 });
  await json('backup', '--to', backup, '--endpoints', old.endpointList);
  await old.close();
  await json('restore', '--from', backup, '--to', restored, ...memberArguments(1));
  const cluster = await startRestored(t, 1, () => path.join(restored, 'node-1'));
  await endWait(cluster);
  return cluster.httpUrl(1);
}

t.test('a generated client takes a lock whose token exceeds 32 bits', async (t) => {
  const url = await restoredNode(t);
  const options = [`/input:${url}/openapi.json`, '/namespace:Holdfast', '/output:Client.cs'];
  await dotnet(at(NSWAG, 'dotnet-nswag.dll'), 'openapi2csclient', ...options);
  await compile('Client.cs', projectFile('test/integration/http/generated-client.cs'));
  const { token, ...seen } = JSON.parse(await dotnet('program.dll', url));
  t.ok(token > 2 ** 32, `the token is ${token}`);
  t.strictSame(seen, {
    held: true,
    holders: [token, token, null],
    words: ['exclusive', 'granted', 'LOCK_BUSY', 'LATER'],
  });
});
