/**
 * Puts the text of the guards' SQL and Lua files into the compiled modules that read them, because
 * a bundler copies modules and no other files.
 */

import fs from 'node:fs';
import path from 'node:path';

const READ = /readFileSync\(new URL\('(\.\/[\w-]+\.(?:sql|lua))', import\.meta\.url\), 'utf8'\)/g;

/**
 * @param {string} text a module, before or after compilation. Its lines keep their numbers.
 * @param {string} source the path of its source file, beside which the assets are
 * @returns {string}
 */
export function withAssetsInlined(text, source) {
  return text.replace(READ, (_read, asset) =>
    JSON.stringify(fs.readFileSync(path.join(path.dirname(source), asset), 'utf8')),
  );
}
