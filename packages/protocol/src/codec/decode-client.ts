// Decodes the messages between clients and servers. A client's bundle needs no other decoder, so this module must not
// import the messages between servers.
import * as z from 'zod/mini'
import type { TextPort } from '../contracts/ports.ts'
import type { Message } from '../messages/index.ts'
import {
  clientToConfigSchema,
  clientToReplicaControlSchema,
  configToClientSchema,
  replicaToClientControlSchema,
} from '../messages/with-clients.ts'
import { DecodeError, Reader } from '../encoding/bytes.ts'
import { RUN_REGISTER, RUN_REQUESTS, RUN_SKIP } from '../formats/record.ts'
import {
  decodeReadReplies,
  decodeReads,
  decodeRefused,
  decodeRegister,
  decodeRegistered,
  decodeReplies,
  decodeRequests,
  decodeSkip,
} from './clerk-calls.ts'
import { decodeChanges, decodeCredit, decodeUnwatch, decodeViewWatch, decodeWatch, decodeWatchEnd } from './watches.ts'
import { decodeControl, type LinkKind } from './control.ts'
import {
  KIND_CHANGES,
  KIND_CONTROL,
  KIND_CREDIT,
  KIND_ORDERED_REQUESTS,
  KIND_READS,
  KIND_READ_REPLIES,
  KIND_REFUSED,
  KIND_REGISTERED,
  KIND_REPLIES,
  KIND_TOPIC_WATCH,
  KIND_UNWATCH,
  KIND_VIEW_WATCH,
  KIND_WATCH,
  KIND_WATCH_END,
} from './kinds.ts'
import { HAS_SERVER_HALF, wrongDirection } from './directions.ts'

// Each schema accepts the messages of both directions. The receiver's protocol core rejects a message that was sent in
// the wrong direction.
const WITH_CONFIG = HAS_SERVER_HALF
  ? z.discriminatedUnion('kind', [clientToConfigSchema, configToClientSchema])
  : configToClientSchema
const WITH_REPLICA = HAS_SERVER_HALF
  ? z.discriminatedUnion('kind', [clientToReplicaControlSchema, replicaToClientControlSchema])
  : replicaToClientControlSchema

/** Like `decodeMessage`, for the links that have a client at one end. */
export function decodeClientMessage(bytes: Uint8Array, link: LinkKind, text: TextPort): Message {
  const r = new Reader(bytes)
  const kind = r.u8()
  if (link === 'client-replica')
    return kind === KIND_CONTROL ? decodeControl(r.rest(), WITH_REPLICA, text) : decodeClientReplica(kind, r, text)
  if (link === 'client-config' && kind === KIND_CONTROL) return decodeControl(r.rest(), WITH_CONFIG, text)
  throw new DecodeError(`message kind ${kind} is not known on a ${link} link`)
}

export function decodeClientReplica(kind: number, r: Reader, text: TextPort): Message {
  switch (kind) {
    case RUN_REQUESTS:
      return HAS_SERVER_HALF ? decodeRequests(r, undefined) : wrongDirection()
    case KIND_ORDERED_REQUESTS:
      return HAS_SERVER_HALF ? decodeRequests(r, true) : wrongDirection()
    case RUN_REGISTER:
      return HAS_SERVER_HALF ? decodeRegister(r) : wrongDirection()
    case RUN_SKIP:
      return HAS_SERVER_HALF ? decodeSkip(r) : wrongDirection()
    case KIND_READS:
      return HAS_SERVER_HALF ? decodeReads(r) : wrongDirection()
    case KIND_REPLIES:
      return decodeReplies(r)
    case KIND_REGISTERED:
      return decodeRegistered(r)
    case KIND_REFUSED:
      return decodeRefused(r, text)
    case KIND_READ_REPLIES:
      return decodeReadReplies(r)
    case KIND_WATCH:
      return HAS_SERVER_HALF ? decodeWatch(r) : wrongDirection()
    case KIND_TOPIC_WATCH:
      return HAS_SERVER_HALF ? { ...decodeWatch(r), topicsOnly: true } : wrongDirection()
    case KIND_VIEW_WATCH:
      return HAS_SERVER_HALF ? decodeViewWatch(r) : wrongDirection()
    case KIND_UNWATCH:
      return HAS_SERVER_HALF ? decodeUnwatch(r) : wrongDirection()
    case KIND_CREDIT:
      return HAS_SERVER_HALF ? decodeCredit(r) : wrongDirection()
    case KIND_CHANGES:
      return decodeChanges(r)
    case KIND_WATCH_END:
      return decodeWatchEnd(r)
    default:
      throw new DecodeError(`message kind ${kind} is not known between client and replica`)
  }
}
