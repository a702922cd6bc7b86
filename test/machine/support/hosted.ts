// One replica of a machine, whose log a test writes entry by entry.
import type { AnyMachine } from '@coppice/machine'
import { CoppiceError, Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect } from 'vitest'
import { decodeReply, encodeCall, encodeQuery, encodeSetClock } from '../../../packages/machine/src/core/wire.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

interface Start {
  /** The result of another machine's `capture`. */
  readonly from?: readonly Uint8Array[]
  /** Default: the newest. */
  readonly logFormat?: number
  /** Its next entry is behind this one. */
  readonly index?: number
}

export function hosted(machine: AnyMachine, { from, index: last = 0, logFormat }: Start = {}) {
  const live = (machine as Any)(nodeBytes)
  if (logFormat !== undefined) live.supervision.enable(true, undefined, logFormat)
  let index = last
  let elapsedMs = 0
  const submit = (operation: Uint8Array): Uint8Array => {
    const problem = live.validateOperation(operation, 0, operation.length)
    if (problem !== undefined) throw new CoppiceError(problem, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
    const out = new Writer()
    live.apply(++index, elapsedMs, operation, 0, operation.length, out, { change: () => undefined })
    return out.take()
  }
  const apply = (operation: Uint8Array) => decodeReply(submit(operation), nodeBytes) as Any
  const capture = (): Uint8Array[] => {
    const pieces: Uint8Array[] = []
    const walk = live.getState()
    for (let piece = walk.next(50); piece !== undefined; piece = walk.next(50)) pieces.push(piece.slice())
    walk.release()
    return pieces
  }
  const load = (pieces: readonly Uint8Array[]): void => {
    const loader = live.setState()
    for (const piece of pieces) loader.add(piece)
    loader.finish()
  }
  if (from === undefined) apply(encodeSetClock(1, 1))
  else load(from)
  return {
    submit,
    do: (name: string, input: unknown) => apply(encodeCall(name, input, index, nodeBytes)),
    ask: (name: string, input: unknown) => {
      const query = encodeQuery(name, input, nodeBytes)
      expect(live.validateQuery(query, 0, query.length)).toBeUndefined()
      const out = new Writer()
      live.read(query, 0, query.length, out)
      return decodeReply(out.take(), nodeBytes) as Any
    },
    /** Time passes, and timers that are due run. */
    tick: (ms: number) => live.tick(++index, (elapsedMs += ms), { change: () => undefined }),
    /** When the next timer is due, by the log's time. */
    get dueAt() {
      return live.dueAt as number
    },
    use: (title: string) => live.use(title, index),
    get digest() {
      return live.digest as string
    },
    get problem() {
      return live.problem as string | undefined
    },
    get state() {
      let seen: Any
      live.look((state: unknown) => (seen = structuredClone(JSON.parse(JSON.stringify(state)))))
      return seen
    },
    capture,
    attach: (inputs: object) => live.supervision.attach(inputs),
    restored: (end: number, isLossless: boolean) => live.supervision.onRestored({ index, end, isLossless }),
    /** Of its last entry. */
    get index() {
      return index
    },
    restart: () => load(capture()),
    /** Time passes in the log. */
    wait: (ms: number) => void (elapsedMs += ms),
  }
}
