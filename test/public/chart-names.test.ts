/** No value disappears from the chart's schema or from its defaults. */
import t from 'tap';
import { readPage } from '../docs/markdown.js';
import { chartNames } from './chart.js';
import { matchRecord } from './record.js';

matchRecord(t, 'chart-names', chartNames(readPage));
