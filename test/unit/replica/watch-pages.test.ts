/** Finding the page of a watch's snapshot that has shown a lock. */
import t from 'tap';
import { isInSnapshot, type Watch } from '../../../src/replica/events/watch-table.js';

const PAGES = 4_096;
const nameAt = (number: number): string => String(number).padStart(6, '0');

let looks = 0;
/** Page N ends with the name 10 N + 9, and was read at revision N. */
const pages = Array.from({ length: PAGES }, (_, revision) => ({
  revision,
  get end(): string | null {
    looks += 1;
    return revision === PAGES - 1 ? null : nameAt(10 * revision + 9);
  },
}));

function isShown(number: number, revision: number, read = pages): boolean {
  return isInSnapshot({ pages: read } as Watch, Buffer.from(nameAt(number)), revision);
}

for (const number of [0, 9, 10, 20_479, 20_480, 40_949, 40_950, 999_999]) {
  const page = Math.min(PAGES - 1, Math.floor(number / 10));
  looks = 0;
  t.strictSame([isShown(number, page), isShown(number, page + 1)], [true, false], `${number}`);
  t.ok(looks <= 4 * (1 + Math.log2(PAGES)), `with ${looks} looks at a page`);
}
t.notOk(isShown(30, 0, pages.slice(0, 3)), 'a lock after the pages that were read so far');
t.notOk(isShown(0, 0, []));
