// The data of the oldest release with this kind of archive, and of the last one. The nightly tier opens the others.
import { describe } from 'vitest'
import { RELEASES } from '../../released/archive.mjs'
import { testDataOf } from '../support/released-data.ts'

describe.each([RELEASES[1]!, RELEASES.at(-1)!])('the data of %s', testDataOf)
