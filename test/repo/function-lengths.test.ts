/** Checks the shell scripts. Go, Python and Java have this check among their other linters. */
import t from 'tap';
import { testFunctionLengths } from './function-lengths.js';

testFunctionLengths(t, 'shell', 'awk');
