// A rotating share of the sequences of five events on three hosts.
import { allSequences } from '../../simulation/majority/generate.js'
import { rotatingShare } from '../../kit/index.mjs'
import { testSequences } from '../../simulation/majority-tests.js'

testSequences(rotatingShare(allSequences(5), 30))
