// One member's log, snapshot or metadata is damaged, and the values of the other two.
import { testDamageOf } from './plan.ts'

testDamageOf('log', 'snapshot', 'metadata')
