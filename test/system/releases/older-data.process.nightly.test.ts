// The data of the releases between those that CI opens.
import { describe } from 'vitest'
import { testDataOf } from '../support/released-data.ts'
import { RELEASES } from '../../released/archive.mjs'

describe.each(RELEASES.slice(2, -1))('the data of %s', testDataOf)
