// Value files, or the same blocks of the history, have flipped bits on all three members.
import { firstNewSeed } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.js'

testDamage([...combinations('values', 'flip'), ...combinations('blocks')], firstNewSeed())
