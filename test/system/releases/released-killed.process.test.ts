// A killed cluster of the last release. The nightly tier opens those of the others.
import { test } from 'vitest'
import { RELEASES } from '../../released/archive.mjs'
import { expectKilledClusterOpens, KILLED_MS } from '../support/released-killed.ts'

test.each(RELEASES.slice(-1))(
  'three replicas of %s that were killed under load have every acknowledged write',
  expectKilledClusterOpens,
  KILLED_MS,
)
