// One member's log, snapshot or metadata is damaged, and the values of the other two. Or the timelines of all are.
import { testDamageOf } from './plan.ts'

testDamageOf('log', 'snapshot', 'metadata', 'timeline')
