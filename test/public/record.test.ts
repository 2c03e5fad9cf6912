/** A name of the last release may go only if the changelog says so. */
import t from 'tap';
import { unannouncedRemovals } from './record.js';

const KEPT = ['export Client.close', 'cli lock --wait-max (text)', 'cli serve --wait (flag)'];
const GONE = ['export Session.close', 'cli lock --wait (flag)'];

function unannounced(newest: string, earlier = ''): string[] {
  const changelog = `# Changelog\n\n## Unreleased\n${newest}\n\n## 0.6.0\n${earlier}\n`;
  return unannouncedRemovals([...KEPT, ...GONE], [...KEPT, 'export Added'], changelog);
}

t.strictSame(unannounced(''), GONE);
t.strictSame(unannounced('- `Session.close()` and `holdfast lock --wait` are gone.'), []);
t.strictSame(unannounced('- `Session.close` is gone.'), [GONE[1]], 'each needs its mention');
t.strictSame(unannounced('- `close`, `lock` and `--wait`'), GONE, 'these names still exist');
t.strictSame(unannounced('- `Session.clos` and Session.close'), GONE, 'a whole name, as code');
t.strictSame(unannounced('', '- `Session.close`'), GONE, 'an earlier entry does not count');
