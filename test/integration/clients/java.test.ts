/**
 * The Java client's formatter, Error Prone and own tests, on the oldest Java that it supports. The
 * tests of virtual threads also run on Java 21.
 */
import t from 'tap';
import { testFunctionLengths } from '../../repo/function-lengths.js';
import { javaHome, OLDEST_JAVA, PINNING_JAVA } from '../../repo/java.js';
import { testJava } from './java-site.js';

await testFunctionLengths(t, 'java', `${javaHome()}/bin/java`);
await testJava(
  t,
  ['-Plint', 'spotless:check'],
  [{ version: OLDEST_JAVA }, { version: PINNING_JAVA, only: 'VirtualThreadsTest' }],
);
