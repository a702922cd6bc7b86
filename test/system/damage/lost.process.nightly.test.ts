// Some values are damaged on every member.
import { testDamageOf } from './plan.ts'

testDamageOf('lost')
