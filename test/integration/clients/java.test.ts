/** The Java client's formatter, Error Prone and own tests, on the oldest Java that it supports. */
import t from 'tap';
import { testJava } from './java-site.js';

await testJava(t, ['-Plint', 'spotless:check']);
