// The error for a write whose lock has been lost.
import { CoppiceError, type Index, type TextPort } from '@coppice/protocol'
import type { Guard } from '../../../core/wire/operation-parts.ts'
import type { Tried } from '../../calls/budget.ts'
import { shown } from '../../values/codecs.ts'

/** `fence` is the lock's present fencing token, or 0 if it is free. */
export function fencedError(text: TextPort, what: string, guard: Guard, fence: Index, tried: Tried): CoppiceError {
  const now = fence === 0 ? 'nobody holds it' : `it is held with token ${fence}`
  const message = `${what}: lock ${shown(guard.lock, text)} is no longer held with token ${guard.fence}; ${now}`
  return new CoppiceError(message, { code: 'FENCED', outcome: 'not-applied', ...tried })
}
