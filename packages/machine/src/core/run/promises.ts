// Rejects asynchronous user code. Work that continues after a command has returned would be neither atomic nor the
// same on every replica.
import { noDataError } from '../data/data.ts'
import { LEGACY } from '../replay/legacy-messages.ts'
import type { GuardScope } from '../ports.ts'

/** An async function is rejected before it starts, because the part after its first `await` would escape the limits. */
export function checkSynchronous(name: string, run: unknown): void {
  if ((run as { [Symbol.toStringTag]?: string } | undefined)?.[Symbol.toStringTag] === 'AsyncFunction')
    throw promiseError(`${name} is an async function`)
}

/** Throws if the user code has created a promise, or has caught the error of a forbidden call. */
export function checkDeterministic({ name, hasCreatedPromise, forbidden, rules }: GuardScope): void {
  if (!rules.hasStrictGuard) return
  if (forbidden !== undefined) throw forbidden
  if (hasCreatedPromise) throw promiseError(`${name} created a promise`)
}

const promiseError = (fact: string): Error =>
  noDataError(
    '',
    `${fact}, but a machine cannot wait for a promise: use context.emit() for asynchronous work`,
    LEGACY.promise,
  )
