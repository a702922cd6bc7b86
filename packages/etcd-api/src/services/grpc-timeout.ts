// The deadline of a call, which a caller states in the header `grpc-timeout` over either protocol.
import { Deadline, MAX_TIMER_MS } from '@coppice/protocol'
import { systemClock } from '@coppice/runtime'
import { Code, EtcdError } from '../errors.ts'

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 }

/** Calls `expire` at the deadline, and returns a function that cancels this. Throws if the header is malformed. */
export function startDeadline(header: string, expire: (reason: EtcdError) => void): (() => void) | undefined {
  if (!/^\d{1,8}[HMSmun]$/.test(header))
    throw new EtcdError(Code.INTERNAL, `malformed grpc-timeout: ${JSON.stringify(header.slice(0, 32))}`)
  const ms = Math.ceil(Number.parseInt(header, 10) * UNIT_MS[header.at(-1)!]!)
  // A deadline that is more than 24 days away counts as none.
  if (ms > MAX_TIMER_MS) return undefined
  return new Deadline(systemClock, ms).after(Infinity, () =>
    expire(new EtcdError(Code.DEADLINE_EXCEEDED, 'context deadline exceeded')),
  )
}
