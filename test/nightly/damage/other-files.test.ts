// One member's log, snapshot or metadata is damaged, and the values of the other two.
import { firstNewSeed } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.js'

testDamage(
  ['log', 'snapshot', 'metadata'].flatMap((file) => combinations(file)),
  firstNewSeed(),
)
