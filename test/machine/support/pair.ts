// A primary and a backup of one machine. The backup has no commands, so it can only apply the primary's outcomes.
import type { AnyDefinition } from '@coppice/machine'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect } from 'vitest'
import { DefinedMachine } from '../../../packages/machine/src/core/machine.ts'
import type { MachinePorts } from '../../../packages/machine/src/core/ports.ts'
import { decodeReply, encodeCall, encodeQuery, encodeSetClock } from '../../../packages/machine/src/core/wire.ts'
import { guard } from '../../../packages/machine/src/shell/guard.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const NOBODY = { change() {} }

export function newPair(
  stored: readonly AnyDefinition[],
  more: Partial<MachinePorts> = {},
  deployed = stored,
  logFormat = 8,
) {
  const reports: string[] = []
  const report = (message: string): void => void reports.push(message)
  const ports = { bytes: nodeBytes, guard, watchdog: undefined, report, isDevelopment: false, ...more }
  const withoutCode = stored.map(({ name, version }) => ({ name, version, initial: () => ({}), commands: {} }))
  const [primary, backup] = [new DefinedMachine(stored, ports, deployed), new DefinedMachine(withoutCode, ports)]
  const log = { index: 0, elapsedMs: 0, lastBytes: 0 }
  /** Runs one entry on the primary, and on the backup if the entry has an outcome. */
  const entry = (run: (machine: DefinedMachine, out: Writer) => void): Uint8Array => {
    const out = new Writer()
    log.index++
    run(primary, out)
    const outcomes = primary.supervision.outcomes!.take()
    log.lastBytes = outcomes.length
    backup.supervision.outcomes!.replay(outcomes)
    if (outcomes.length > 0) run(backup, new Writer())
    expect(backup.hash()).toBe(primary.hash())
    return out.view()
  }
  const apply = (op: Uint8Array): Any =>
    decodeReply(
      entry((each, out) => each.apply(log.index, log.elapsedMs, op, 0, op.length, out, NOBODY)),
      nodeBytes,
    )
  for (const each of [primary, backup]) each.supervision.enable(true)
  entry((each) => each.supervision.enable(true, log.index, logFormat))
  apply(encodeSetClock(0, 1))
  return {
    primary,
    backup,
    log,
    reports,
    call: (name: string, input?: unknown): Any => apply(encodeCall(name, input, log.index, nodeBytes)),
    use: (title: string) => void entry((each) => each.use(title, log.index)),
    tick(ms: number): void {
      log.elapsedMs += ms
      entry((each) => each.tick(log.index, log.elapsedMs, NOBODY))
    },
    ask(name: string): Any {
      const [op, out] = [encodeQuery(name, undefined, nodeBytes), new Writer()]
      primary.read(op, 0, op.length, out)
      return (decodeReply(out.view(), nodeBytes) as Any).value
    },
  }
}
