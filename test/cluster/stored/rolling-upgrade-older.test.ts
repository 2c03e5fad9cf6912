/** A cluster upgrades and goes back, from each release whose feature level a later one has too. */
import t from 'tap';
import { VERSION_0_4_COMMIT } from '../../model/older-build.js';
import { testRollingUpgrade } from './upgrade-and-back.js';

testRollingUpgrade(t, VERSION_0_4_COMMIT, 11);
