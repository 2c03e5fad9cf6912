/** A leading U+FEFF is part of a name, also where msgpackr's optional addon is not installed. */

import t from 'tap';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { writeValue } from '../../../../src/wire/msgpack/writer.js';

process.env['MSGPACKR_NATIVE_ACCELERATION_DISABLED'] = 'true';
const { unpackValue } = await import('../../../../src/wire/msgpack/values.js');

t.test('strings of every length keep a byte order mark', async (t) => {
  const names = [0, 5, 40, 100, 500].map((length) => `\ufeff${'x'.repeat(length)}`);
  const value = [1, null, [names, []], true];
  const out = new OutBuffer();
  writeValue(out, value);
  const bytes = out.take();
  t.strictSame(unpackValue(bytes, 0, bytes.length), value);
});
