/** The packages of the Python and Go clients work outside the checkout. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run, scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const read = (...names: string[]): string => fs.readFileSync(path.join(...names), 'utf8');
const { version } = JSON.parse(read(projectRoot, 'package.json'));
const LICENCE = read(projectRoot, 'LICENSE');
const PACK = [process.execPath, 'src/tools/pack-languages.mjs'];
const WHEEL = `holdfast-${version}-py3-none-any.whl`;
const SOURCE = `holdfast-${version}.tar.gz`;
const UV = 'uv==0.13.8';

const PYTHON_PROGRAM = `
import importlib.metadata, importlib.resources, json, sys
import holdfast, holdfast.aio, holdfast.postgres, holdfast.testing

package = importlib.metadata.distribution("holdfast")
with holdfast.Client([sys.argv[1]]) as client, client.lock("python", ttl=600, wait=60) as lease:
    print(json.dumps({
        "hasToken": lease.token > 0,
        "isTyped": (importlib.resources.files("holdfast") / "py.typed").is_file(),
        "version": package.version,
        "licence": [f.read_binary().decode() for f in package.files if f.name == "LICENSE"],
    }))
`;

const GO_PROGRAM = `package main

import ("context"; "fmt"; "holdfast"; "os")

func main() {
  ctx := context.Background()
  client, err := holdfast.Connect(ctx, holdfast.Config{Endpoints: os.Args[1:]})
  if err != nil { panic(err) }
  err = client.WithLock(ctx, "go", func(ctx context.Context, lease *holdfast.Lease) error {
    fmt.Print(lease.Token())
    return nil
  })
  if err != nil { panic(err) }
}
`;

const release = scratchDirectory(t);
await run(projectRoot, [...PACK, release]);
const url = (await Cluster.start({ test: t, nodes: 1 })).httpUrl(1);

t.test('the wheel can be read by whoever can read the source package', async (t) => {
  const [wheel, source] = [WHEEL, SOURCE].map((name) => fs.statSync(path.join(release, name)).mode);
  t.equal(wheel, source);
});

for (const [name, words] of Object.entries({
  'the wheel': ['--no-index', path.join(release, WHEEL)],
  'the source package': [path.join(release, SOURCE)],
  'the directory in the clone': [projectFile('src/clients/python')],
  'an editable installation': ['-e', projectFile('src/clients/python')],
})) {
  t.test(`${name} takes a lock from a new virtual environment`, async (t) => {
    const directory = scratchDirectory(t);
    await run(directory, ['python3', '-m', 'venv', 'venv']);
    const python = [path.join(directory, 'venv/bin/python'), '-I', '-B'];
    const install = ['-m', 'pip', 'install', '--no-cache-dir'];
    await run(directory, [...python, ...install, ...words], { PYTHONDONTWRITEBYTECODE: '1' });
    const seen = JSON.parse(await run(directory, [...python, '-c', PYTHON_PROGRAM, url]));
    // The clone has its licence at the top, from where flit takes no file.
    const licence = words.includes(projectFile('src/clients/python')) ? [] : [LICENCE];
    t.strictSame(seen, { hasToken: true, isTyped: true, version, licence });
  });
}

t.test('the wheel takes a lock when uv has installed it', async (t) => {
  const directory = scratchDirectory(t);
  await run(directory, ['python3', '-m', 'venv', 'tools']);
  const tool = (name: string): string => path.join(directory, 'tools/bin', name);
  await run(directory, [tool('python'), '-m', 'pip', 'install', UV]);
  const uv = [tool('uv'), '--no-config', '--no-cache', '--offline'];
  await run(directory, [...uv, 'venv', '--python', tool('python'), 'venv']);
  const python = path.join(directory, 'venv/bin/python');
  await run(directory, [...uv, 'pip', 'install', '--python', python, path.join(release, WHEEL)]);
  const seen = JSON.parse(await run(directory, [python, '-I', '-B', '-c', PYTHON_PROGRAM, url]));
  t.strictSame(seen, { hasToken: true, isTyped: true, version, licence: [LICENCE] });
});

t.test('the source package builds the same wheel as the clone', async (t) => {
  const directory = scratchDirectory(t);
  await run(directory, ['python3', '-m', 'venv', 'venv']);
  const build = ['venv/bin/python', '-m', 'pip', 'wheel', '--no-cache-dir', `${release}/${SOURCE}`];
  await run(directory, build, { SOURCE_DATE_EPOCH: '1577836800' });
  const sums = ['sha256sum', WHEEL];
  t.equal(await run(directory, sums), await run(release, sums));
});

t.test('the Go module takes a lock when it is installed as the manual says', async (t) => {
  const directory = scratchDirectory(t);
  const blocks = codeBlocks(readPage('docs/guide/install.md'));
  const { text } = blocks.find((block) => block.text.includes('go mod edit'))!;
  const script = text.replaceAll('VERSION', version).replaceAll('PATH', '"$0"');
  fs.writeFileSync(path.join(directory, 'main.go'), GO_PROGRAM);
  await run(
    directory,
    ['sh', '-ec', `go mod init user\n${script}\ngo mod tidy`, release],
    GO_ENVIRONMENT,
  );
  t.match(await run(directory, ['go', 'run', '.', url], GO_ENVIRONMENT), /^[1-9]\d*$/);
  t.equal(read(directory, 'third_party/holdfast/LICENSE'), LICENCE);
});

t.test('a machine without Python, Go or Java still gets the Go module', async (t) => {
  const [programs, output] = [scratchDirectory(t), scratchDirectory(t)];
  for (const name of ['tar', 'gzip']) fs.symlinkSync(toolPath(name), path.join(programs, name));
  await run(projectRoot, [...PACK, output], { PATH: programs });
  t.strictSame(fs.readdirSync(output), [`holdfast-go-${version}.tar.gz`]);
});
