/** An entry does the same in this build and in those of the early feature levels (I11). */
import t from 'tap';
import { testAgainstBuild } from './compare-builds.js';
import { LEVEL_5_COMMIT, OLD_COMMIT } from './older-build.js';

t.setTimeout(0);

testAgainstBuild(t, OLD_COMMIT, 1);
testAgainstBuild(t, LEVEL_5_COMMIT, 5);
