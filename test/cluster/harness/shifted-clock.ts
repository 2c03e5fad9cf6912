/**
 * Preloaded into a node, so that a test can let certificates expire without waiting. It adds the
 * milliseconds in the file of TEST_CLOCK_FILE to Date.now(). OpenSSL keeps the true time.
 * With `=` in front, the number is the time itself, which then stands still.
 */
import { readFileSync } from 'node:fs';

const file = process.env['TEST_CLOCK_FILE'] ?? '';
const trueNow = Date.now;
Date.now = (): number => {
  const text = readFileSync(file, 'utf8');
  return text.startsWith('=') ? Number(text.slice(1)) : trueNow() + Number(text);
};
