// The schema of a lineage. Only servers exchange one, so it is kept out of the modules that a client's bundle includes.
import * as z from 'zod/mini'
import { index } from './fields.ts'

/** A list of (epoch, start index) pairs, with one pair for each epoch that has ever written entries in the group. */
export const lineage = z.array(z.tuple([index, index])).check(z.maxLength(100_000))
