// The name, the environment and the async contexts of this process.
import { AsyncLocalStorage } from 'node:async_hooks'
import { hostname } from 'node:os'

/** A name for operators: the host name and the process id. */
export const processName = `${hostname()}/${process.pid}`

/** The environment variables of this process. */
export const environment: () => Readonly<Record<string, string | undefined>> = () => process.env

/** Returns a context that carries a value through the awaits of a function. Its type needs no types of Node. */
export function newAsyncContext<Value>(): {
  run<T>(value: Value, work: () => T): T
  getStore(): Value | undefined
  disable(): void
} {
  return new AsyncLocalStorage<Value>()
}
