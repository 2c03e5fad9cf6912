/**
 * The client and the guards need nothing that a bundler would leave behind or fail to find.
 * test/integration/package/bundles.test.ts runs the real bundlers.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { projectFile } from './paths.js';

const { withAssetsInlined } = await import(
  pathToFileURL(projectFile('src/tools/inline-assets.mjs')).href
);

t.test(
  'their modules import only Node and the packed packages, and read no file of theirs',
  async (t) => {
    const files = new Set(['src/client/index.js', 'src/guards/index.js']);
    const packages = new Set<string>();
    const unbundled: string[] = [];
    for (const file of files) {
      const compiled = readFileSync(projectFile(`dist-test/${file}`), 'utf8');
      const text: string = withAssetsInlined(compiled, projectFile(file));
      const code = text.replaceAll('holdfast.require(', ''); // a function in SQL
      if (/\bimport\(|import\.meta|\b(createRequire|require)\(|__dirname/.test(code))
        unbundled.push(file);
      for (const [, name = ''] of text.matchAll(/^(?:import|export) (?:.* from )?'(.+?)';/gm)) {
        if (name.startsWith('.')) files.add(path.join(path.dirname(file), name));
        else if (!name.startsWith('node:')) packages.add(name);
      }
    }
    t.strictSame(unbundled, []);
    t.strictSame([...packages].sort(), ['aws4fetch', 'msgpackr']);
  },
);
