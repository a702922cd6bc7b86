// The data of the releases between the first and the last, which CI opens.
import { describe } from 'vitest'
import { testDataOf } from '../support/released-data.ts'
import { RELEASES } from '../../released/archive.mjs'

describe.each(RELEASES.slice(1, -1))('the data of %s', testDataOf)
