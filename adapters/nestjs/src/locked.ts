// Methods that run under a distributed lock.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Db, Lock, LockOptions } from '@coppice/vkv'
import { storedKey } from '@coppice/vkv/adapter'
import { Inject, Optional } from '@nestjs/common'
import { RUNNING, RunningMethods } from './running.ts'
import { COPPICE } from './tokens.ts'

/** The options of `db.withLock`. */
export type LockedOptions = LockOptions

const DB = Symbol('coppice')
const METHODS = Symbol('coppice running methods')
/** For a provider that has its `Db` without the module, as in a unit test. Nothing waits for these. */
const unmanaged = new RunningMethods()
const held = new AsyncLocalStorage<Lock>()

interface Provider {
  readonly [DB]: Db
  readonly [METHODS]?: RunningMethods
}

type Method = (...args: never[]) => Promise<unknown>

/**
 * Runs the method under a lock, so only one call runs at a time across all processes. `name` may be a function of the
 * call's arguments. The call fails with LOCK_BUSY if the lock does not become free within `wait`, and with LOCK_LOST
 * if the lock is lost before the method returns.
 */
export function Locked(name: string | ((...args: never[]) => string | number), options: LockedOptions = {}) {
  return <M extends Method>(target: object, _method: string | symbol, descriptor: TypedPropertyDescriptor<M>): void => {
    Inject(COPPICE)(target, DB)
    Inject(RUNNING)(target, METHODS)
    Optional()(target, METHODS)
    const work = descriptor.value!
    async function underLock(this: Provider, ...args: never[]): Promise<unknown> {
      const lockName = storedKey(typeof name === 'string' ? name : name(...args))
      const { [DB]: db, [METHODS]: injected } = this
      // A testing module with `useMocker` injects a mock for each token that has no provider.
      const running = injected?.token === RUNNING ? injected : unmanaged
      const run = (lock: Lock) => held.run(lock, () => work.apply(this, args))
      // As in a drain, a wait for the lock is part of the work unless it has no end.
      if (options.wait === Infinity) return db.withLock(lockName, options, (lock) => running.run(() => run(lock)))
      return running.run(() => db.withLock(lockName, options, run))
    }
    // Swagger, the throttler and Nest's logs identify a handler by its name.
    Object.defineProperties(underLock, { name: { value: work.name }, length: { value: work.length } })
    // Keep the metadata that other decorators have attached to the method.
    for (const key of Reflect.getMetadataKeys(work) as unknown[])
      Reflect.defineMetadata(key, Reflect.getMetadata(key, work), underLock)
    descriptor.value = underLock as unknown as M
  }
}

/**
 * Returns the lock of the innermost running `@Locked` method. Its `kv` accepts writes only while the lock is held, and
 * its `signal` aborts when the lock is lost. Throws if no such method is running.
 */
export function heldLock(): Lock {
  const lock = held.getStore()
  if (lock === undefined) throw new Error('heldLock() was called outside of a @Locked method')
  return lock
}
