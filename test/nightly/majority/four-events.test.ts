// Every sequence of four events on three hosts.
import { allSequences } from '@coppice/sim'
import { testSequences } from '../../simulation/majority-tests.js'

testSequences(allSequences(4))
