// A rotating share of the sequences of five events on three hosts.
import { allSequences } from '../../simulation/majority/generate.ts'
import { rotatingShare } from '../../kit/index.mjs'
import { testSequences } from '../../simulation/majority-tests.ts'

testSequences(rotatingShare(allSequences(5), 30))
