// Rewritten value files are truncated.
import { firstNewSeed } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.js'

testDamage(combinations('rewritten', 'truncate'), firstNewSeed())
