// Delivers batches of calls to other groups, and brings their replies back. A courier may crash at any time, and two
// may run at once, because both groups deduplicate by call number.
import { CoppiceError, MAX_GROUPS } from '@coppice/protocol'
import { callerOf, RECEIVE } from '../core/work/received-calls.ts'
import { DELIVER, ACKNOWLEDGMENT, type Acknowledgment, type NextCalls } from '../core/work/sent-calls.ts'
import { failedReply } from '../core/wire.ts'
import type { CallPorts } from './call-ports.ts'
import { submit } from './calls.ts'
import { EffectWorker } from './effects.ts'

/** An unreachable group is retried indefinitely. */
const RETRIES = { tries: Infinity, timeout: Infinity, backoff: 100, maxBackoff: 5_000 }

interface CourierPorts {
  /** The connection to the calling group. */
  readonly own: CallPorts
  /** Connects to another group. */
  to(group: string): Promise<CallPorts>
  /** The name of the calling group. */
  readonly from: string
  /** Receives errors, after which the courier retries. */
  readonly onError: (error: unknown) => void
}

export function startCourier(ports: CourierPorts): EffectWorker {
  const handlers = { [DELIVER]: ({ group }: { readonly group: string }) => deliver(group, ports) }
  const options = { ...RETRIES, concurrency: MAX_GROUPS, takesOver: true, onError: ports.onError }
  return new EffectWorker(ports.own, ports.from, handlers, options)
}

async function deliver(group: string, ports: CourierPorts): Promise<void> {
  let next = await report({ group }, ports)
  while (next !== undefined) {
    const replies = await repliesTo(next, group, ports)
    const { calls } = next
    next = await report({ group, answers: replies.map((reply, i) => [calls[i]![0], reply]) }, ports)
  }
}

const report = async (acknowledgment: Acknowledgment, { own }: CourierPorts): Promise<NextCalls | undefined> =>
  (await submit(own, ACKNOWLEDGMENT, acknowledgment)) as NextCalls | undefined

/**
 * Sends a batch of calls to `group` and returns the replies. The replies may cover only the first calls of the batch,
 * but there is at least one.
 */
async function repliesTo(
  { calls, ...origin }: NextCalls,
  group: string,
  ports: CourierPorts,
): Promise<readonly Uint8Array[]> {
  try {
    const sent = { from: callerOf(ports.from, group, origin), calls }
    return (await submit(await ports.to(group), RECEIVE, sent)) as readonly Uint8Array[]
  } catch (error) {
    const cause = error instanceof CoppiceError ? (error.cause ?? error) : error
    if (!isRejected(cause)) throw error
    const { name, message, code } = cause
    const reply = failedReply({ name, message, code }, ports.own.bytes)
    return calls.map(() => reply)
  }
}

/** Returns true if the call did not run and never will, because the group does not exist or hosts no machine. */
function isRejected(error: unknown): error is CoppiceError {
  return (
    error instanceof CoppiceError &&
    error.outcome === 'not-applied' &&
    (error.code === 'INVALID_ARGUMENT' || error.code === 'NOT_FOUND')
  )
}
