// Control messages are JSON after the first byte. The receiver validates them with zod.
import * as z from 'zod'
import { DecodeError } from '../encoding/bytes.js'
import {
  clientToConfigSchema,
  clientToReplicaControlSchema,
  configToClientSchema,
  configToConfigSchema,
  configToReplicaSchema,
  replicaToClientControlSchema,
  replicaToConfigSchema,
  replicaToReplicaControlSchema,
} from '../messages/control.js'
import type { Message } from '../messages/index.js'
import type { TextPort } from '../contracts/ports.js'
import { KIND_CONTROL } from './kinds.js'

/** @internal The roles of a link's two ends, which determine the messages that are valid on it. */
export type LinkKind = 'config-config' | 'replica-config' | 'replica-replica' | 'client-config' | 'client-replica'

// The schema of the control messages for each kind of link. Each schema accepts the messages of both directions. The
// receiver's protocol core then rejects any message that was sent in the wrong direction.
const CONTROL: Record<LinkKind, z.ZodType> = {
  'config-config': configToConfigSchema,
  'replica-config': z.discriminatedUnion('kind', [replicaToConfigSchema, configToReplicaSchema]),
  'replica-replica': replicaToReplicaControlSchema,
  'client-config': z.discriminatedUnion('kind', [clientToConfigSchema, configToClientSchema]),
  'client-replica': z.discriminatedUnion('kind', [clientToReplicaControlSchema, replicaToClientControlSchema]),
}

export function encodeControl(message: Message, text: TextPort): Uint8Array {
  const json = text.encode(JSON.stringify(message))
  const bytes = new Uint8Array(1 + json.length)
  bytes[0] = KIND_CONTROL
  bytes.set(json, 1)
  return bytes
}

export function decodeControl(bytes: Uint8Array, link: LinkKind, text: TextPort): Message {
  let json: unknown
  try {
    json = JSON.parse(text.decode(bytes))
  } catch {
    throw new DecodeError('the control message is not JSON')
  }
  const parsed = CONTROL[link].safeParse(json)
  if (parsed.success) return parsed.data as Message
  throw new DecodeError(`control message: ${z.prettifyError(parsed.error)}`)
}
