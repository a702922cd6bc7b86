// The semaphore on a store before vkv/9, where each client counts the permits itself, as clients of 0.5.0 always do.
//
// Safety: a caller takes its permit's lock first, and may use it once all permits with lower fencing tokens leave room
// for it. That set only shrinks, so the weights in use never exceed the limit.
// Fairness: callers wait for the lock NAME/queue. Only its holder takes a permit's lock and watches the other permits.
import { isPermanent, Writer } from '@coppice/protocol'
import { CHANGE_LOCK_FREE, STREAM_LOCKS, writeLockTopic } from '../../core/wire/changes.js'
import { PERMIT_ID_CHARS, PERMIT_INFIX, QUEUE_SUFFIX, SWEEPER } from '../../core/wire/operations/permit-names.js'
import { plainAbort } from '../calls/abort.js'
import { aborted } from '../calls/budget.js'
import { listLocks } from '../locks/list-locks.js'
import { acquireLock, lockRequest, requestLock, type HeldLock } from '../locks/lock.js'
import { semaphoreOf, type LockInfo } from '../locks/lock-info.js'
import { readLock } from '../locks/read-lock.js'
import { release, type PermitCall } from '../recipes/permit-call.js'
import { backOff, nextChange } from '../recipes/waiting.js'

/** The number of records of expired permits that one acquisition removes. */
const MAX_SWEPT = 4
/** The longest ttl of a waiter's locks, and thus the longest time for which a dead waiter holds up the others. */
const WAITER_TTL_MS = 10_000

/** Returns undefined if the time to wait is over, or if the permit's lock was lost before there was room. */
export async function countPermits(call: PermitCall): Promise<HeldLock | undefined> {
  const { clerk, ports, budget } = call
  const { lock: name, ttlMs } = call.request()
  const options = { owner: call.options.owner, suspend: call.options.suspend, ttl: Math.min(ttlMs, WAITER_TTL_MS) }
  const queue = call.name + QUEUE_SUFFIX
  let head: HeldLock | undefined
  let permit: HeldLock | undefined
  let isAdmitted = false
  try {
    if (call.waitMs === 0) {
      // Callers that do not wait stay out of the queue, where they would make each other fail. They overtake nobody.
      call.turn.pass()
      const { lock } = await readLock(clerk, ports.text.encode(queue), budget.next('semaphore'))
      if (lock.granted || lock.waiters > 0) return undefined
    } else {
      const request = { ...lockRequest(clerk, ports, queue, options), turn: call.turn }
      head = await requestLock(clerk, ports, request, call.patience())
    }
    permit = await acquireLock(clerk, ports, name, { ...options, ...budget.rest('semaphore'), wait: 0 })
    call.turn.pass()
    if (!(await awaitRoom(call, permit))) return undefined
    if (ttlMs > options.ttl) await permit.extend(ttlMs, budget.rest('semaphore'))
    isAdmitted = true
    return permit
  } finally {
    if (!isAdmitted) void release(permit)
    void release(head)
  }
}

async function awaitRoom(call: PermitCall, permit: HeldLock): Promise<boolean> {
  const { clerk, budget } = call
  const { signal } = budget
  const topic = new Writer(2 + permit.name.length)
  writeLockTopic(topic, permit.name, new Uint8Array())
  const filter = { stream: STREAM_LOCKS, topic: topic.take().subarray(0, -PERMIT_ID_CHARS), exact: false }
  const late = plainAbort()
  const cancel = clerk.clock.after(call.leftMs, () => late.abort(undefined))
  try {
    for (let failures = 0, from = permit.token + 1; ;) {
      const permits = await readPermits(call)
      if (!permit.valid || !permits.some(({ token }) => token === permit.token)) return false
      if (semaphoreOf(permits).holders.some(({ token }) => token === permit.token)) {
        sweep(call, permits)
        return true
      }
      if (call.leftMs === 0) return false
      try {
        await nextChange(clerk, { ...filter, from }, [signal, permit.signal, late.signal], ({ kind, index }) => {
          from = index + 1
          return kind === CHANGE_LOCK_FREE
        })
      } catch (error) {
        if (isPermanent(error)) throw error
        await backOff(clerk, failures++, signal)
        from = (await readLock(clerk, permit.name, budget.next('semaphore'))).minIndex
      }
      if (signal?.aborted === true) throw aborted(clerk, signal, 'semaphore', budget.attempts)
    }
  } finally {
    cancel()
  }
}

async function readPermits({ clerk, ports, name, budget }: PermitCall): Promise<LockInfo[]> {
  const prefix = name + PERMIT_INFIX
  const permits: LockInfo[] = []
  for await (const lock of listLocks(clerk, ports, { ...budget.rest('semaphore'), prefix }))
    if (lock.name.length === prefix.length + PERMIT_ID_CHARS) permits.push(lock)
  return permits
}

/** The store keeps a record of an expired lock until its next release, and every acquisition would read it. */
function sweep({ clerk, ports }: PermitCall, permits: readonly LockInfo[]): void {
  for (const { name } of permits.filter(({ token }) => token === 0).slice(0, MAX_SWEPT))
    // If this fails, another acquisition removes the record.
    acquireLock(clerk, ports, name, { wait: 0, owner: SWEEPER }).then(release, () => undefined)
}
