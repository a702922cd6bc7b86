// Decodes the messages of every kind of link. Decoded data messages are views of the received bytes.
import * as z from 'zod/mini'
import type { TextPort } from '../contracts/ports.ts'
import type { Message } from '../messages/index.ts'
import {
  configToConfigSchema,
  configToReplicaSchema,
  replicaToConfigSchema,
  replicaToReplicaControlSchema,
} from '../messages/control.ts'
import { decodeClientMessage, decodeClientReplica } from './decode-client.ts'
import { DecodeError, Reader } from '../encoding/bytes.ts'
import { decodeAppend, decodeAppendAck, decodeCommit, decodeCommitAt, decodePing, decodePong } from './replication.ts'
import { decodeForward, decodeForwardedReply } from './forwarding.ts'
import { decodeLogChunk, decodeSnapshotChunk } from './transfers.ts'
import { decodeControl, type LinkKind } from './control.ts'
import {
  KIND_APPEND,
  KIND_APPEND_ACK,
  KIND_COMMIT,
  KIND_COMMIT_AT,
  KIND_CONTROL,
  KIND_FORWARD,
  KIND_FORWARDED_REPLY,
  KIND_LOG_CHUNK,
  KIND_PING,
  KIND_PONG,
  KIND_SNAPSHOT_CHUNK,
  KIND_VERSIONED_SNAPSHOT_CHUNK,
} from './kinds.ts'

const CONTROL: Record<Exclude<LinkKind, `client-${string}`>, z.ZodMiniType> = {
  'config-config': configToConfigSchema,
  'replica-config': z.discriminatedUnion('kind', [replicaToConfigSchema, configToReplicaSchema]),
  'replica-replica': replicaToReplicaControlSchema,
}

/**
 * Decodes one message that was received on a link of this kind. Throws a DecodeError that describes the problem if the
 * message is malformed.
 */
export function decodeMessage(bytes: Uint8Array, link: LinkKind, text: TextPort): Message {
  if (link === 'client-replica' || link === 'client-config') return decodeClientMessage(bytes, link, text)
  const r = new Reader(bytes)
  const kind = r.u8()
  if (kind === KIND_CONTROL) return decodeControl(r.rest(), CONTROL[link], text)
  if (link === 'replica-replica') return decodeReplicaReplica(kind, r, text)
  throw new DecodeError(`message kind ${kind} is not known on a ${link} link`)
}

function decodeReplicaReplica(kind: number, r: Reader, text: TextPort): Message {
  switch (kind) {
    case KIND_APPEND:
      return decodeAppend(r)
    case KIND_APPEND_ACK:
      return decodeAppendAck(r)
    case KIND_COMMIT:
      return decodeCommit(r)
    case KIND_COMMIT_AT:
      return decodeCommitAt(r)
    case KIND_PING:
      return decodePing(r)
    case KIND_PONG:
      return decodePong(r)
    case KIND_FORWARD:
      return decodeForward(r, text, decodeClientReplica)
    case KIND_FORWARDED_REPLY:
      return decodeForwardedReply(r, text, decodeClientReplica)
    case KIND_LOG_CHUNK:
      return decodeLogChunk(r)
    case KIND_SNAPSHOT_CHUNK:
    case KIND_VERSIONED_SNAPSHOT_CHUNK:
      return decodeSnapshotChunk(r, text, kind)
    default:
      throw new DecodeError(`message kind ${kind} is not known between replicas`)
  }
}
