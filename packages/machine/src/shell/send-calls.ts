// Runs the courier in the primary's process. The courier delivers the calls that commands make to other groups.
import { connectClerk, type Clerk } from '@coppice/clerk'
import type { Leading } from '@coppice/replica/server'
import { clearTimeout, setTimeout } from '@coppice/runtime'
import type { CallPorts } from '../client/call-ports.ts'
import { startCourier } from '../client/courier.ts'
import type { EffectWorker } from '../client/effects.ts'
import { OWN_GROUP } from '../core/work/sent-calls.ts'
import { portsOf } from './ports.ts'

const RETRY_MS = 1_000

/** Runs until the returned function is called. Stopping waits only for the courier's own connections to close. */
export function sendCalls({ group, configServers, dial, warn }: Leading): () => Promise<void> {
  const ending = new AbortController()
  const clerks = new Map<string, Promise<Clerk>>()
  const clerkOf = (name: string): Promise<Clerk> => {
    const known = clerks.get(name)
    if (known !== undefined) return known
    const clerk = connectClerk(configServers(), { group: name, awaitGroup: false, signal: ending.signal }, dial)
    clerks.set(name, clerk)
    clerk.catch(() => clerks.delete(name))
    return clerk
  }
  const to = async (name: string): Promise<CallPorts> => portsOf(await clerkOf(name === OWN_GROUP ? group : name))
  const onError = (error: unknown): void => {
    if (!ending.signal.aborted) warn(`calls to other groups are delayed: ${(error as Error).message}`)
  }
  let worker: EffectWorker | undefined
  let begun = Promise.resolve()
  let cancelRetry = (): void => undefined
  const begin = async (): Promise<void> => {
    try {
      worker = startCourier({ own: await to(OWN_GROUP), to, from: group, onError })
    } catch (error) {
      onError(error)
      const timer = setTimeout(() => (begun = begin()), RETRY_MS)
      cancelRetry = () => clearTimeout(timer)
    }
  }
  begun = begin()
  return async () => {
    ending.abort()
    await begun
    cancelRetry()
    // Calls in flight end with their connections, and the next primary's courier repeats them.
    const ended = worker?.close()
    await Promise.allSettled([...clerks.values()].map(async (clerk) => (await clerk).close()))
    await ended
  }
}
