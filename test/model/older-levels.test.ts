/** An entry does the same in this build and in those that the gate leaves out (I11). */
import t from 'tap';
import { testAgainstBuild } from './compare-builds.js';
import { LEVEL_5_COMMIT, OLD_COMMIT, VERSION_0_4_COMMIT } from './older-build.js';

t.setTimeout(0);

testAgainstBuild(t, OLD_COMMIT, 1);
testAgainstBuild(t, LEVEL_5_COMMIT, 5);
testAgainstBuild(t, VERSION_0_4_COMMIT, 11);
