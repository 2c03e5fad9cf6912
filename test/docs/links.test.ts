import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { FAULT_ROWS } from '../../src/storage/scrub/fault.js';
import { filesBelow, projectFile } from '../repo/paths.js';
import {
  anchors,
  codeBlocks,
  codeSpans,
  linkTargets,
  pages,
  prose,
  readPage,
  tableUnder,
} from './markdown.js';

/** A path from the project root. A pattern with `*` or `…` does not match. */
const PATH = /^(src|test|docs|loadtest|native-bench)\/[\w./-]*$/;

/** Every word of a page's code spans and code blocks. */
function codeWords(text: string): string[] {
  const code = [...codeSpans(text), ...codeBlocks(text).map((block) => block.text)];
  return code.flatMap((part) => part.split(/\s+/));
}

t.test('every relative link of every page leads somewhere', async (t) => {
  let links = 0;
  for (const page of pages()) {
    for (const target of linkTargets(readPage(page))) {
      if (/^[a-z]+:/.test(target)) continue;
      links += 1;
      const [file = '', anchor] = target.split('#');
      const name = file === '' ? page : path.join(path.dirname(page), file);
      const isThere = existsSync(projectFile(name));
      t.ok(isThere, `${page} links to ${target}`);
      if (!isThere || anchor === undefined) continue;
      t.ok(anchors(readPage(name)).has(anchor), `${page} links to a heading of ${name}: ${anchor}`);
    }
  }
  t.ok(links > 10, `${links} links`);
});

t.test('every path that a page names in code exists', async (t) => {
  let paths = 0;
  for (const page of pages()) {
    for (const span of codeWords(readPage(page))) {
      if (!PATH.test(span)) continue;
      paths += 1;
      const isThere = existsSync(projectFile(span));
      t.ok(isThere, `${page} names ${span}`);
      if (isThere && span.endsWith('/')) t.ok(statSync(projectFile(span)).isDirectory(), span);
    }
  }
  t.ok(paths > 50, `${paths} paths`);
});

t.test('every page that a source file, an example or an alert names exists', async (t) => {
  for (const file of ['src', 'docs/examples', 'docs/monitoring'].flatMap(filesBelow)) {
    for (const [, page = '', anchor] of readPage(file).matchAll(
      /(docs\/[\w/-]+\.md)(?:#(\S+))?/g,
    )) {
      const isThere = existsSync(projectFile(page));
      t.ok(isThere, `${file} names ${page}`);
      if (isThere && anchor !== undefined) t.ok(anchors(readPage(page)).has(anchor), anchor);
    }
  }
});

t.test('every kind of disk fault names a runbook', async (t) => {
  const runbooks = anchors(readPage('docs/operations/runbooks.md'));
  for (const { section } of Object.values(FAULT_ROWS)) {
    t.ok(runbooks.has(section.toLowerCase().replaceAll(' ', '-')), section);
  }
});

t.test('the index of docs links to every page, or to its directory', async (t) => {
  const reached = linkTargets(readPage('docs/README.md')).map((target) => {
    return path.join('docs', target.split('#')[0] ?? '');
  });
  for (const page of pages()) {
    if (!page.startsWith('docs/') || page === 'docs/README.md') continue;
    const isReached = reached.includes(page) || reached.includes(`${path.dirname(page)}/`);
    t.ok(isReached, `docs/README.md links to ${page}`);
  }
});

t.test('a broken link, path, heading or table would be seen', async (t) => {
  const page = [
    '# A page: with *marks*',
    '[one](a.md#b) and `[no](link)` and `src/none.ts`',
    '```ts',
    '[no](link) `src/code.ts`',
    '```',
    '| number | name |',
    '|---|---|',
    '| 1 | `One` |',
    '## Next',
  ].join('\n');
  t.same(linkTargets(page), ['a.md#b']);
  t.same(codeSpans(page), ['[no](link)', 'src/none.ts', 'One']);
  t.same([...anchors(page)], ['a-page-with-marks', 'next']);
  t.ok(codeWords('```\nnode src/none.ts\n```').includes('src/none.ts'));
  t.notMatch(prose(page), /code\.ts/);
  t.same(tableUnder(page, 'A page: with *marks*'), [['1', 'One']]);
  t.throws(() => tableUnder(page, 'Next'), /no table/);
  t.throws(() => tableUnder(page, 'Nowhere'), /no heading/);
});

t.test('the index by symptom links to every runbook', async (t) => {
  const page = readPage('docs/operations/runbooks.md');
  const listed = tableUnder(page, 'Find a runbook by symptom').flat().flatMap(linkTargets);
  const sections = [...anchors(page)].filter((name) => !/^(runbooks|find-a-runbook)/.test(name));
  t.strictSame(listed.sort(), sections.map((name) => `#${name}`).sort());
});
