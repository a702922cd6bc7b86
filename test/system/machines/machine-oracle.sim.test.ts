// The oracle for user-defined machines (test/oracles/machine/main.mjs). MACHINE_ORACLE_COMMANDS makes the run longer.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'

const SCRIPT = fileURLToPath(new URL('../../oracles/machine/main.mjs', import.meta.url))

/** Returns the counts of a run without differences. */
async function runOracle(...args: string[]): Promise<{ commands: number; rejected: number }> {
  const output = await new Promise<string>((resolve) =>
    execFile(process.execPath, [SCRIPT, ...args], (_, stdout, stderr) => resolve(stdout + stderr)),
  )
  expect(output).toMatch(/^Node\.js .*"differences":0}\n$/)
  return JSON.parse(output.slice(output.indexOf('{')))
}

test('the record of a command that moves, copies or edits long values is about as large as what is new', async () => {
  const commands = rounds(600, 6_000)
  expect(await runOracle('--sizes', '--commands', `${commands}`)).toMatchObject({ commands })
})

test('generated commands do the same on a state machine as on plain data', async () => {
  const counts = await runOracle('--commands', process.env['MACHINE_ORACLE_COMMANDS'] ?? '25000')
  // Rejecting a command is allowed, so the run proves something only if few are rejected.
  expect(counts.rejected).toBeLessThan(counts.commands / 10)
})
