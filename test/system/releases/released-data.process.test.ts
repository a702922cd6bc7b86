// The data of the last release. The nightly tier opens that of the others.
import { describe } from 'vitest'
import { RELEASES } from '../../released/archive.mjs'
import { testDataOf } from '../support/released-data.ts'

describe.each(RELEASES.slice(-1))('the data of %s', testDataOf)
