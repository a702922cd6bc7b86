// One round of the disaster drill, with little data and no time limit.
import { fileURLToPath } from 'node:url'
import { spawn } from 'node:child_process'
import { expect, test } from 'vitest'
import { endOf } from '../../kit/command.mjs'

const DRILL = fileURLToPath(new URL('../../drill/main.mjs', import.meta.url))
const CANNOT_RUN = 77

test(
  'the drill recovers and restores with the commands of the runbook, and loses no acknowledged write',
  { timeout: 900_000 },
  async ({ skip }) => {
    const ran = await endOf(spawn(process.execPath, [DRILL, '--rounds', '1', '--mib', '1', '--limit', '0']))
    if (ran.code === CANNOT_RUN) skip(ran.err.trim())
    expect(ran, ran.err).toMatchObject({ code: 0, out: expect.stringContaining('The drill passed') })
  },
)
