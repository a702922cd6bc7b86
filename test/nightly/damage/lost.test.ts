// Some values are damaged on every member.
import { firstNewSeed } from '../../kit/seeds.mjs'
import { combinations } from '../../oracles/damage/oracle.mjs'
import { testDamage } from '../../oracles/damage/tests.js'

testDamage(combinations('lost'), firstNewSeed())
