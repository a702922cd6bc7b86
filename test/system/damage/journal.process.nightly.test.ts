// The history is damaged on all three members.
import { testDamageOf } from './plan.ts'

testDamageOf('journal')
