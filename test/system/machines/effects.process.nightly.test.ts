// The effects, calls and timers of user-defined machines while servers are killed: `node test/soak/effects/main.mjs --minutes 60`
// does the same for longer.
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { endOf, withoutSettings } from '../../kit/command.mjs'

const EFFECTS = fileURLToPath(new URL('../../soak/effects/main.mjs', import.meta.url))

test('calls, effects and timers happen once while servers are killed', async () => {
  // The effects of a killed mailer would reach the next one only after half a minute.
  const args = [EFFECTS, '--minutes', '0.1', '--victims', 'config,replica']
  const ran = await endOf(spawn(process.execPath, args, { env: withoutSettings() }))
  expect(ran, ran.out + ran.err).toMatchObject({ code: 0, out: expect.stringContaining('each effect was done once') })
  expect(ran.out).not.toContain(' 0 orders')
}, 600_000)
