// The programs in the manuals of the releases before the last still work.
import { testProgramsOf } from '../../../process/support/released-programs.js'
import { RELEASES } from '../../../released/archive.mjs'

testProgramsOf(RELEASES.slice(0, -1), [
  ['0.2.0', '0.2.0', 'today'],
  ['0.2.0', 'today', '0.2.0'],
])
