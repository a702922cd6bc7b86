// Every sequence of four events on three hosts.
import { allSequences } from '../../simulation/majority/generate.ts'
import { testSequences } from '../../simulation/majority-tests.ts'

testSequences(allSequences(4))
