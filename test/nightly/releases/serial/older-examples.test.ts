// The examples of the releases before the last run on today's package.
import { testExamplesOf } from '../../../process/support/released-examples.js'
import { RELEASES } from '../../../released/archive.mjs'

testExamplesOf(RELEASES.slice(0, -1))
