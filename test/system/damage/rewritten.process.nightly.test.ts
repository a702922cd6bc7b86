// Rewritten value files are damaged on all three members.
import { testDamageOf } from './plan.ts'

testDamageOf('rewritten')
