/**
 * No value disappears from the chart. test/integration/deploy/chart.test.ts checks that the
 * templates use each one.
 */
import t from 'tap';
import { readPage } from '../docs/markdown.js';
import { chartNames } from './chart.js';
import { matchRecord } from './record.js';

matchRecord(t, 'chart-names', chartNames(readPage));
