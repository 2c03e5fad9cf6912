/**
 * `npm run pack:client`: packs `holdfast-client`, the client without the server and the CLI.
 *
 * It takes from dist/ the files that the client imports, and bundles msgpackr. Arguments go to
 * `npm pack`, which writes the tarball to the project's root or to `--pack-destination`.
 */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { buildIfStale } from './build.mjs';
import { installMissing, readJson, root } from './project.mjs';

const ACCELERATOR = 'msgpackr-extract';
/** Source maps and tests are two thirds of msgpackr. */
const UNUSED = /\.map$|[\\/]test[^\\/]*\.js$/;

/** @returns {object} the package.json of holdfast-client */
function clientManifest() {
  const whole = readJson('package.json');
  const { packages } = readJson('package-lock.json');
  const { version, keywords, license, type, engines, main, types, dependencies } = whole;
  return {
    name: 'holdfast-client',
    description: 'The client of Holdfast, a distributed lock service with fencing tokens.',
    ...{ version, keywords, license, type, engines, main, types },
    exports: { '.': whole.exports['.'], './package.json': './package.json' },
    dependencies: { msgpackr: dependencies.msgpackr },
    bundleDependencies: ['msgpackr'],
    // npm installs nothing for a bundled package, so its optional accelerator is named here.
    optionalDependencies: { [ACCELERATOR]: packages[`node_modules/${ACCELERATOR}`].version },
    // An application that traces has its own copy, and the client must use that one.
    peerDependencies: { '@opentelemetry/api': '^1.3.0' },
    peerDependenciesMeta: { '@opentelemetry/api': { optional: true } },
  };
}

/** @param {string} folder receives the files of msgpackr that run, with its licence */
function bundleMsgpackr(folder) {
  const from = 'node_modules/msgpackr';
  const filter = (/** @type {string} */ file) => !UNUSED.test(file);
  fs.cpSync(path.join(root, from), path.join(folder, from), { recursive: true, filter });
}

/** @param {string} folder receives the package's files */
async function stage(folder) {
  const { importClosure, withoutComments } = await import('./commonjs.mjs');
  /** @type {(from: string, to?: string) => void} */
  const copy = (from, to = from) => {
    const text = fs.readFileSync(path.join(root, from), 'utf8');
    fs.mkdirSync(path.dirname(path.join(folder, to)), { recursive: true });
    fs.writeFileSync(
      path.join(folder, to),
      from.endsWith('.js')
        ? withoutComments(text)
        : text.replace(/^\/\/# sourceMappingURL=.*$/m, ''),
    );
  };
  /** @type {[string, '.js' | '.d.ts'][]} */
  const builds = [
    ['dist', '.js'],
    ['dist/cjs', '.js'],
    ['dist/cjs', '.d.ts'],
  ];
  for (const [build, extension] of builds) {
    const files = importClosure(path.join(root, build), ['client/index'], extension);
    for (const file of files) copy(path.join(build, file));
  }
  // One set of declarations serves both module formats.
  const declarations = "export * from '../cjs/client/index.js';\n";
  fs.writeFileSync(path.join(folder, 'dist/client/index.d.ts'), declarations);
  copy('dist/cjs/package.json');
  bundleMsgpackr(folder);
  copy('LICENSE');
  copy('src/tools/client-readme.md', 'README.md');
  const manifest = `${JSON.stringify(clientManifest(), null, 2)}\n`;
  fs.writeFileSync(path.join(folder, 'package.json'), manifest);
}

installMissing();
if (!buildIfStale()) process.exit(1);
const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-client-'));
try {
  await stage(folder);
  const packed = spawnSync('npm', ['pack', folder, '--loglevel=warn', ...process.argv.slice(2)], {
    cwd: root,
    stdio: 'inherit',
  });
  process.exitCode = packed.status ?? 1;
} finally {
  fs.rmSync(folder, { recursive: true, force: true });
}
