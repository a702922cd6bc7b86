// Value files, or the same blocks of the history, are damaged on all three members.
import { testDamageOf } from './plan.js'

testDamageOf('values', 'blocks')
