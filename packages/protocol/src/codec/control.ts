// Control messages are JSON after the first byte. The receiver validates them with zod.
import * as z from 'zod/mini'
import { DecodeError } from '../encoding/bytes.ts'
import type { Message } from '../messages/index.ts'
import type { TextPort } from '../contracts/ports.ts'
import { KIND_CONTROL } from './kinds.ts'

/** The roles of a link's two ends, which determine the messages that are valid on it. */
export type LinkKind = 'config-config' | 'replica-config' | 'replica-replica' | 'client-config' | 'client-replica'

export function encodeControl(message: Message, text: TextPort): Uint8Array {
  const json = text.encode(JSON.stringify(message))
  const bytes = new Uint8Array(1 + json.length)
  bytes[0] = KIND_CONTROL
  bytes.set(json, 1)
  return bytes
}

export function decodeControl(bytes: Uint8Array, schema: z.ZodMiniType, text: TextPort): Message {
  let json: unknown
  try {
    json = JSON.parse(text.decode(bytes))
  } catch {
    throw new DecodeError('the control message is not JSON')
  }
  const parsed = schema.safeParse(json)
  if (parsed.success) return parsed.data as Message
  throw new DecodeError(`control message: ${z.prettifyError(parsed.error)}`)
}
