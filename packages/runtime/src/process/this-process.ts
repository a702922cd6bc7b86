// The name, the environment and the async contexts of this process.
import { AsyncLocalStorage } from 'node:async_hooks'
import { hostname } from 'node:os'

/** @internal A name for operators: the host name and the process id. */
export const processName = `${hostname()}/${process.pid}`

/** @internal The environment variables of this process. */
export const environment: () => Readonly<Record<string, string | undefined>> = () => process.env

/** @internal Returns a context that carries a value through the awaits of a function. */
export const newAsyncContext = <Value>(): AsyncLocalStorage<Value> => new AsyncLocalStorage()
