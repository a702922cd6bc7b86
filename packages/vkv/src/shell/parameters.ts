// Reads the parameters of the dashboard's requests, and refuses invalid ones.
import { MAX_KEY_BYTES } from '@coppice/protocol'
import { HttpError } from '@coppice/runtime/server'
import { JOB_STATES, MAX_JOB_ID_BYTES, MAX_QUEUE_NAME_BYTES, type JobState } from '../core/wire/queues/job-names.ts'

export function bytesIn(given: Record<string, unknown>, name: string, maxBytes = MAX_KEY_BYTES): Buffer {
  const hex = given[name]
  if (typeof hex !== 'string' || hex.length % 2 !== 0 || /[^\da-f]/.test(hex))
    throw new HttpError(400, `${name} must be bytes in hexadecimal`)
  if (hex.length / 2 > maxBytes) throw new HttpError(400, `${name} is longer than ${maxBytes} bytes`)
  return Buffer.from(hex, 'hex')
}

export function numberIn(given: Record<string, unknown>, name: string): number {
  if (/^\d{1,16}$/.test(String(given[name]))) return Number(given[name])
  throw new HttpError(400, `${name} must be an integer of at least 0`)
}

/** Returns the name of a queue, or the start of one, which may be empty. */
export function queueIn(given: Record<string, unknown>, name: 'queue' | 'prefix'): Buffer {
  const bytes = textIn(given, name, name === 'queue' ? 1 : 0, MAX_QUEUE_NAME_BYTES)
  if (bytes.includes(0)) throw new HttpError(400, `${name} cannot contain the character U+0000`)
  return bytes
}

export const jobIdIn = (given: Record<string, unknown>): Buffer => textIn(given, 'id', 1, MAX_JOB_ID_BYTES)

export function jobStateIn(given: Record<string, unknown>): JobState {
  const state = JOB_STATES.find((each) => each === given['state'])
  if (state === undefined) throw new HttpError(400, `state must be one of ${JOB_STATES.join(', ')}`)
  return state
}

function textIn(given: Record<string, unknown>, name: string, minBytes: number, maxBytes: number): Buffer {
  const text = given[name]
  const bytes = typeof text === 'string' && text.isWellFormed() ? Buffer.from(text) : undefined
  if (bytes !== undefined && bytes.length >= minBytes && bytes.length <= maxBytes) return bytes
  throw new HttpError(400, `${name} must be text of ${minBytes} to ${maxBytes} bytes`)
}
