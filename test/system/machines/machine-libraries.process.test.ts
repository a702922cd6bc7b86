// Popular libraries give the results of plain JavaScript in a machine's own process: in any time zone of the host, after
// the process was killed or stalled, and after the state was restored from a snapshot.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SeededRandom, Writer } from '@coppice/protocol'
import type { StateCapture, StateMachine } from '@coppice/replica'
import { nodeBytes } from '@coppice/runtime'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { decodeReply, encodeCall, encodeQuery, encodeSetClock } from '../../../packages/machine/src/core/wire.ts'
import { compile, withCompiler } from '../../../packages/server/src/machines/bundle/compile.ts'
import { rounds } from '../../kit/index.mjs'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = fileURLToPath(new URL('../support/library-machine.mjs', import.meta.url))
const START = Date.UTC(2027, 2, 20)
const STEP_MS = 3_700_000
const COMMANDS = rounds(60, 20_000)

const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-libraries-'))
afterAll(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true, force: true })
})

const bundle = join(dir, 'libraries.mjs')
writeFileSync(bundle, (await withCompiler(() => compile(MODULE, bundle, true))).code)
// The machine's process starts from the built files.
const built = new URL('../../../packages/machine/src/shell/isolation/host-isolated.ts', import.meta.url).href
const { hostIsolated } = (await import(/* @vite-ignore */ built)) as Any

function startIn(zone: string): StateMachine {
  vi.stubEnv('TZ', zone)
  const machine = hostIsolated([bundle], false)(nodeBytes, (text: string) => expect.fail(text))
  vi.stubEnv('TZ', 'UTC')
  onTestFinished(() => machine.supervision!.close!())
  machine.supervision!.enable(true)
  return machine
}

function resultOf(run: (out: Writer) => unknown): Any {
  const out = new Writer()
  run(out)
  const reply = decodeReply(out.take(), nodeBytes)
  return reply.kind === 'done' ? reply.value : reply
}

function apply(machine: StateMachine, index: number, operation: Uint8Array): Any {
  return resultOf((out) => machine.apply(index, index * STEP_MS, operation, 0, operation.length, out, { change() {} }))
}

function ask(machine: StateMachine, name: string): Any {
  const request = encodeQuery(name, undefined, nodeBytes)
  return resultOf((out) => machine.read(request, 0, request.length, out))
}

function piecesOf(capture: StateCapture, afterFirst = (): void => undefined): Uint8Array[] {
  const pieces: Uint8Array[] = []
  for (let piece = capture.next(50); piece !== undefined; piece = capture.next(50))
    if (pieces.push(piece.slice()) === 1) afterFirst()
  capture.release()
  return pieces
}

test('decimal.js, big.js, date-fns, Luxon, dayjs, lodash and immer give the results of plain JavaScript', async () => {
  const machines = [startIn('America/St_Johns'), startIn('Pacific/Kiritimati')] as const
  const { functions, initial } = (await import(/* @vite-ignore */ bundle)) as Any
  let plain = initial()
  const random = new SeededRandom(1)
  const names = Object.keys(functions)
  const kill = (machine: StateMachine): void => void process.kill(ask(machine, 'pid'), 'SIGKILL')
  /** The second machine is the primary, and the first is its backup. */
  const replicate = (index: number, operation: Uint8Array): unknown[] => {
    const result = apply(machines[1], index, operation)
    machines[0].supervision!.replay(machines[1].supervision!.takeAborts())
    return [result, apply(machines[0], index, operation)]
  }
  replicate(1, encodeSetClock(START + STEP_MS, 1))
  // The backup gets about a third of a CPU.
  const stall = `while kill -STOP ${ask(machines[0], 'pid')}; do sleep 0.04; kill -CONT ${ask(machines[0], 'pid')}; sleep 0.02; done`
  const staller = spawn('sh', ['-c', stall], { stdio: 'ignore' })
  onTestFinished(() => void staller.kill())
  vi.useFakeTimers({ toFake: ['Date'] })
  for (let index = 2; index < COMMANDS; index++) {
    const [name, input] = [names[index % names.length]!, Math.floor(random.next() * 1_000)]
    vi.setSystemTime(START + index * STEP_MS)
    const expected = functions[name](plain, input)
    plain = structuredClone(plain)
    expect(replicate(index, encodeCall(name, input, index, nodeBytes)), `${name} at ${index}`).toEqual([
      expected,
      expected,
    ])
    if (index % 40 !== 0) continue
    // The process dies in the middle of a snapshot, and again after the snapshot has replaced its state.
    const pieces = piecesOf(machines[1].getState(), () => kill(machines[1]))
    expect(pieces).toEqual(piecesOf(machines[0].getState()))
    const loader = machines[1].setState()
    for (const piece of pieces) loader.add(piece)
    loader.finish()
    kill(machines[1])
  }
  for (const machine of machines) expect(ask(machine, 'state')).toEqual(plain)

  // These inputs make the redo log take checkpoints.
  for (let i = 0; i < 12; i++)
    apply(machines[1], COMMANDS + i, encodeCall('pad', new Uint8Array(2 ** 19), 1, nodeBytes))
  apply(machines[1], COMMANDS + 12, encodeCall('big', 1, 1, nodeBytes))
  const hash = machines[1].hash()
  kill(machines[1])
  expect(machines[1].hash()).toBe(hash)
})
