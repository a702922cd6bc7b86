// One message to a machine's process validates and answers all queries of a request.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Reader, Writer } from '@coppice/protocol'
import type { StateMachine } from '@coppice/replica'
import { nodeBytes } from '@coppice/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import { decodeReply, encodeQuery } from '../../../packages/machine/src/core/wire.ts'
import { hostIsolated } from '../../../packages/machine/src/shell/isolation/host-isolated.ts'
import { MachineProcess } from '../../../packages/machine/src/shell/isolation/machine-process.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = `
const validate = (value) => {
  while (value === 'slow schema');
  return value === 'invalid' ? { issues: [{ message: 'no' }] } : { value }
}
const look = (_, value) => {
  while (value === 'slow query');
  return value
}
const queries = { echo: { schema: { '~standard': { validate } }, look } }
export default { versions: [{ name: 'm', version: 1, timeLimit: 300, initial: () => ({}), commands: {}, queries }] }`

/** Asks the queries of one request, as a replica does. */
function askAll(machine: StateMachine, inputs: readonly string[]): unknown[] {
  const request = new Writer()
  for (const input of inputs) request.bytes(encodeQuery('echo', input, nodeBytes))
  const buffer = request.take()
  const from = new Reader(buffer)
  machine.supervision!.expectQueries({ buffer, end: buffer.length }, { nextIndex: 1, elapsedMs: 0 })
  return inputs.map(() => {
    const [start, out] = [from.at + 4, new Writer()]
    from.bytes()
    const problem = machine.validateQuery(buffer, start, from.at)
    if (problem !== undefined) return problem
    machine.read(buffer, start, from.at, out)
    const reply: Any = decodeReply(out.take(), nodeBytes)
    return reply.value ?? reply.code
  })
}

test('a batch of queries takes one message, and each failure belongs to its own query', () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-query-batches-'))
  writeFileSync(join(dir, 'machine.mjs'), MODULE)
  const machine: StateMachine = hostIsolated([join(dir, 'machine.mjs')], false)(nodeBytes, () => undefined)
  onTestFinished(() => {
    machine.supervision!.close!()
    rmSync(dir, { recursive: true })
  })
  machine.supervision!.enable(true)
  const call = vi.spyOn(MachineProcess.prototype, 'call')
  expect(askAll(machine, ['a', 'invalid', 'b'])).toEqual(['a', 'echo: no', 'b'])
  expect(call).toHaveBeenCalledTimes(1)
  expect(askAll(machine, ['a', 'slow query', 'b', 'slow schema', 'c'])).toEqual([
    'a',
    'TIME_LIMIT',
    'b',
    'the schema of the query exceeded its time limit',
    'c',
  ])
})
