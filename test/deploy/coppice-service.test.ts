// The systemd unit has what keeps a server running.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

/** A server that was told to end does so within this (runtime/src/process/shutdown.ts). */
const ORDERLY_END_S = 10

test('the service unit restarts without limit, and allows time to stop', () => {
  const unit = readFileSync(new URL('../../deploy/coppice.service', import.meta.url), 'utf8')
  expect(unit).toContain('StartLimitIntervalSec=0')
  expect(unit).toContain('Restart=always')
  expect(Number(/TimeoutStopSec=(\d+)/.exec(unit)?.[1])).toBeGreaterThan(ORDERLY_END_S)
})
