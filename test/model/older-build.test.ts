/** An entry does the same in this build and in those of the recent releases and levels (I11). */
import t from 'tap';
import { testAgainstBuild } from './compare-builds.js';
import {
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  LEVEL_6_COMMIT,
  LEVEL_8_COMMIT,
  LEVEL_9_COMMIT,
  LEVEL_10_COMMIT,
  VERSION_0_5_COMMIT,
} from './older-build.js';

t.setTimeout(0);

testAgainstBuild(t, LEVEL_6_COMMIT, 6);
testAgainstBuild(t, LEVEL_8_COMMIT, 8);
testAgainstBuild(t, LEVEL_9_COMMIT, 9);
testAgainstBuild(t, LEVEL_10_COMMIT, 10);
testAgainstBuild(t, VERSION_0_5_COMMIT, 11);
testAgainstBuild(t, LAST_RELEASE_COMMIT, LAST_RELEASE_LEVEL);
