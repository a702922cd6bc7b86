// The examples of the last release run on today's package. The nightly tier runs those of the older releases.
import { RELEASES } from '../../released/archive.mjs'
import { testExamplesOf } from '../support/released-examples.js'

testExamplesOf(RELEASES.slice(-1))
