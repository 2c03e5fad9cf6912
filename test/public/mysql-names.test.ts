/** No procedure, column or SQLSTATE of the MySQL guard disappears or changes its type. */
import t from 'tap';
import { readPage } from '../docs/markdown.js';
import { mysqlNames } from './mysql.js';
import { matchRecord } from './record.js';

matchRecord(t, 'mysql-names', mysqlNames(readPage));
