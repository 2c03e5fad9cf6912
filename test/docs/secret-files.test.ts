/** A command that users paste must not leave a token in a file that others can read. */
import t from 'tap';
import { codeBlocks, pages, readPage } from './markdown.js';

const SAVES_TOKEN = /> \S+\.token\b/;

t.test('a block that saves a token sets a umask first', async (t) => {
  const blocks = pages().flatMap((page) =>
    codeBlocks(readPage(page))
      .filter(({ language, text }) => language === 'sh' && SAVES_TOKEN.test(text))
      .map(({ text }) => ({ page, before: text.slice(0, text.search(SAVES_TOKEN)) })),
  );
  t.ok(blocks.length > 0, 'the manual has such blocks');
  for (const { page, before } of blocks) t.match(before, /umask 077/, page);
});
