// The history is damaged on all three members.
import { firstNewSeed } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.js'

testDamage(combinations('journal'), firstNewSeed())
