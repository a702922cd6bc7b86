// Rewritten value files are deleted.
import { firstNewSeed } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.js'

testDamage(combinations('rewritten', 'delete'), firstNewSeed())
