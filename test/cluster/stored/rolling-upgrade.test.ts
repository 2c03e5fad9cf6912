/** For each feature level from 9 on, a cluster of its newest release upgrades and goes back. */
import t from 'tap';
import {
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  LEVEL_9_COMMIT,
  LEVEL_10_COMMIT,
} from '../../model/older-build.js';
import { testRollingUpgrade } from './upgrade-and-back.js';

testRollingUpgrade(t, LEVEL_9_COMMIT, 9);
testRollingUpgrade(t, LEVEL_10_COMMIT, 10);
testRollingUpgrade(t, LAST_RELEASE_COMMIT, LAST_RELEASE_LEVEL);
