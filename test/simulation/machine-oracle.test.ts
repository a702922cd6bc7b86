// The oracle for user-defined machines (test/oracles/machine/main.mjs). MACHINE_ORACLE_COMMANDS makes the run longer.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const SCRIPT = fileURLToPath(new URL('../oracles/machine/main.mjs', import.meta.url))

test('generated commands do the same on a state machine as on plain data', async () => {
  const commands = process.env['MACHINE_ORACLE_COMMANDS'] ?? '25000'
  const output = await new Promise<string>((resolve) =>
    execFile(process.execPath, [SCRIPT, '--commands', commands], (_, stdout, stderr) => resolve(stdout + stderr)),
  )
  expect(output).toMatch(/^Node\.js .*"differences":0}\n$/)
  const counts = JSON.parse(output.slice(output.indexOf('{')))
  // Rejecting a command is allowed, so the run proves something only if few are rejected.
  expect(counts.rejected).toBeLessThan(counts.commands / 10)
})
