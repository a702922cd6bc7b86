// The history is damaged on all three members.
import { testDamageOf } from './plan.js'

testDamageOf('journal')
