// Resolves host names for every connection to a server. The system's resolver runs on two threads of Node's pool,
// cannot be cancelled, and waits for seconds on a dead name server. Four rules keep that from delaying connections:
//
// - A name keeps its last good addresses. They are used if a look-up fails or is slow, and the look-up goes on.
// - A name has at most one look-up in flight, which all its callers share.
// - Names whose last look-up timed out take turns on one thread.
// - A name for which the system's resolver is slow is also resolved without a thread (direct-query.ts).
import dns, { type LookupAddress } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'
import { parseHostPort, UNKNOWN_HOST } from '@coppice/protocol'
import { clearTimeout, monotonicMs, setTimeout } from '../../process/time/timers.ts'
import { queryDirectly } from './direct-query.ts'

/** A look-up that fails after this many ms is considered to have timed out. */
const TIMED_OUT_MS = 1_000
/** When the system's resolver has not answered for this many ms, the name servers are also queried directly. */
const SYSTEM_WAIT_MS = 100
/** The direct query is repeated after this many ms, because a host may move while the system's resolver waits. */
const REPEAT_MS = 1_000
/**
 * The last good addresses are used when a look-up has run for this many ms. Without the wait, the first connection to a
 * host that has moved would go to its old address even though DNS works.
 */
const REFRESH_WAIT_MS = 50
/** The hints that `net.connect` passes. */
const DEFAULT_HINTS = process.platform === 'win32' ? 0 : dns.ADDRCONFIG

const lastGood = new Map<string, LookupAddress[]>()
/** The look-ups in flight. Each promise resolves as soon as its callers should use `lastGood`. */
const open = new Map<string, Promise<void>>()
const timedOut = new Set<string>()
/** The names that a direct query has resolved, and for which the system's resolver is still waiting. */
const overtaken = new Set<string>()
/**
 * The queue of look-ups for names that timed out last time. The promise settles when the last look-up in the queue has
 * ended.
 */
let slowQueue: Promise<unknown> = Promise.resolve()

/** The `lookup` option of `net.connect` and `tls.connect`. */
export const lookup: LookupFunction = (name, { all, hints }, done) => {
  addressesOf(name, hints ?? 0).then(
    (found) => (all === true ? done(null, found) : done(null, found[0]!.address, found[0]!.family)),
    (error: NodeJS.ErrnoException) => done(error, ''),
  )
}

/** Returns at least one address. Rejects only if the name has never been resolved. */
export async function addressesOf(name: string, hints = DEFAULT_HINTS): Promise<LookupAddress[]> {
  if (name === UNKNOWN_HOST) throw new Error('the server has not reported since its cluster has moved')
  await (open.get(name) ?? begin(name, hints))
  return lastGood.get(name)!
}

/** Resolves the host of `address` in the background, so that it can be dialed later even if DNS has failed by then. */
export function prefetchAddress(address: string): void {
  const host = parseHostPort(address)?.host
  // A failure is reported when the address is dialed.
  if (host !== undefined && isIP(host) === 0) addressesOf(host).catch(() => undefined)
}

function begin(name: string, hints: number): Promise<void> {
  const usable = new Promise<void>((resolve, reject) => {
    const timer = lastGood.has(name) ? setTimeout(resolve, REFRESH_WAIT_MS) : undefined
    const onFound = (found: LookupAddress[]): void => {
      lastGood.set(name, found)
      resolve()
    }
    const end = (): void => {
      clearTimeout(timer)
      open.delete(name)
    }
    refresh(name, hints, onFound)
      .finally(end)
      .then(onFound, (error: unknown) => (lastGood.has(name) ? resolve() : reject(error)))
  })
  open.set(name, usable)
  return usable
}

/** Looks a name up. `onEarly` receives the answer of a direct query, if that comes before the system's. */
async function refresh(
  name: string,
  hints: number,
  onEarly: (found: LookupAddress[]) => void,
): Promise<LookupAddress[]> {
  // The system's resolver is stuck on a dead name server. A process cannot exit while it has look-ups queued there.
  if (overtaken.size > 0) {
    const found = await queryDirectly(name)
    if (found.length > 0) return found
  }
  const isSlow = timedOut.has(name)
  const system = isSlow ? slowQueue.then(() => askSystem(name, hints)) : askSystem(name, hints)
  if (isSlow) slowQueue = system.catch(() => undefined)
  let isOver = false
  const query = async (): Promise<void> => {
    const found = await queryDirectly(name)
    if (isOver) return
    timer = setTimeout(() => void query(), REPEAT_MS)
    if (found.length === 0) return
    overtaken.add(name)
    onEarly(found)
  }
  let timer = setTimeout(() => void query(), SYSTEM_WAIT_MS)
  try {
    return await system
  } finally {
    isOver = true
    clearTimeout(timer)
    overtaken.delete(name)
  }
}

function askSystem(name: string, hints: number): Promise<LookupAddress[]> {
  const begunMs = monotonicMs()
  return new Promise<LookupAddress[]>((resolve, reject) => {
    dns.lookup(name, { all: true, hints }, (error, found) => {
      if (error !== null && monotonicMs() - begunMs >= TIMED_OUT_MS) timedOut.add(name)
      else timedOut.delete(name)
      if (error === null) resolve(found)
      else reject(error)
    })
  })
}
