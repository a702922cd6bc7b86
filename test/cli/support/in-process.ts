// Runs the command in the test's own process, and captures what it prints.
import { vi } from 'vitest'
import { run } from '../../../packages/cli/src/run.ts'

/** `isTTY` makes stdout a terminal. */
export async function runInProcess(args: readonly string[], isTTY = false) {
  const printed = { out: '', err: '' }
  const capture = (stream: NodeJS.WriteStream, name: 'out' | 'err') =>
    vi.spyOn(stream, 'write').mockImplementation((part, written?: unknown) => {
      printed[name] += Buffer.from(part).toString()
      if (typeof written === 'function') written()
      return true
    })
  const spies = [capture(process.stdout, 'out'), capture(process.stderr, 'err')]
  const before = { isTTY: process.stdout.isTTY, argv: process.argv }
  process.stdout.isTTY = isTTY
  process.argv = ['node', 'coppice', ...args]
  try {
    return { code: await run(process.argv), ...printed }
  } finally {
    for (const spy of spies) spy.mockRestore()
    process.stdout.isTTY = before.isTTY
    process.argv = before.argv
    process.exitCode = undefined
  }
}
