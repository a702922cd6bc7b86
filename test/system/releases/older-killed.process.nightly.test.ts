// The killed clusters of the releases before the last.
import { test } from 'vitest'
import { expectKilledClusterOpens, KILLED_MS } from '../support/released-killed.ts'
import { RELEASES } from '../../released/archive.mjs'

test.each(RELEASES.slice(0, -1))(
  'three replicas of %s that were killed under load have every acknowledged write',
  expectKilledClusterOpens,
  KILLED_MS,
)
