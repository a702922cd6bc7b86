// Which writes unbind a key from the session of a registration, in each version of the store.
import { expect, test } from 'vitest'
import { END_CLOSED } from '../../../../packages/vkv/src/core/wire/changes.ts'
import { encodePut } from '../../../../packages/vkv/src/core/wire/operations/operations.ts'
import {
  encodeEndSession,
  encodeOpenSession,
  OP_OPEN_STICKY_SESSION,
} from '../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { bytes, DrivenMachine } from '../../support/machine-help.ts'

const OPEN = encodeOpenSession(10_000, bytes(''), OP_OPEN_STICKY_SESSION)

/** The session has the id 1. */
function registered(version: string): DrivenMachine {
  const driven = new DrivenMachine()
  driven.machine.use(version)
  driven.apply(OPEN)
  driven.apply(encodePut(bytes('k'), bytes('1'), {}, { session: 1 }))
  return driven
}

test.each([
  ['vkv/9', 0],
  ['vkv/10', 1],
])('a write with a ttl outlives the session only from vkv/10 on, also after a snapshot (%s)', (version, keys) => {
  for (const driven of [registered(version), registered(version).reloaded()]) {
    driven.apply(encodePut(bytes('k'), bytes('2'), {}, { ttlMs: 60_000 }))
    driven.apply(encodeEndSession(1, END_CLOSED))
    expect(driven.machine.counts.keys).toBe(keys)
    driven.passTo(60_001)
    expect(driven.machine.counts.keys).toBe(0)
  }
})
