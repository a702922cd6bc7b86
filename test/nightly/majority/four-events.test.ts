// Every sequence of four events on three hosts.
import { allSequences } from '../../simulation/majority/generate.js'
import { testSequences } from '../../simulation/majority-tests.js'

testSequences(allSequences(4))
