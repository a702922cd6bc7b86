// Encodes the messages that one group sends to other servers, in each peer's protocol version. A message that is
// identical for several peers is encoded only once.
import {
  asKnownBy,
  encodeHead,
  encodeMessage,
  FRAGMENT_BYTES,
  tailOf,
  type BulkMessage,
  type FromReplicaServer,
  type Message,
} from '@coppice/protocol'
import { groupHeader, type GroupAddress } from '../link/group-frames.ts'
import { joined } from '../../process/concat-bytes.ts'
import { nodeText } from '../../process/node-bytes.ts'
import type { Peer } from '../link/peer.ts'
import { SharedBytes } from '../link/shared-bytes.ts'

type Append = Extract<FromReplicaServer, { kind: 'append' }>

export class GroupEncoder {
  readonly #header: Uint8Array | undefined
  readonly #appends: SharedBytes<Append>
  readonly #proposals: SharedBytes<Message>

  /**
   * `speaker` identifies the additional group whose messages are encoded. It is undefined for the server's first group.
   */
  constructor(speaker?: GroupAddress) {
    this.#header = speaker === undefined ? undefined : groupHeader(speaker)
    this.#appends = new SharedBytes<Append>(isSameAppend, this.#header)
    this.#proposals = new SharedBytes<Message>((a, b) => a === b, this.#header)
  }

  /**
   * Sends a message to a peer. The message is dropped if the peer is unreachable, or if it is for an additional group
   * and the peer's protocol version does not support additional groups.
   */
  say(peer: Peer, message: Message): void {
    const { version } = peer
    const known = asKnownBy(message, version)
    if (known === undefined) return
    const tail = tailOf(known)
    if (tail === undefined || tail.length <= FRAGMENT_BYTES) return peer.send(this.#encode(known, version))
    // Do not queue a record that is still being sent. On a slow link, a retransmission would only delay the record
    // further.
    if (!peer.isSending(tail)) peer.send(this.#headed(encodeHead(known as BulkMessage, nodeText)), tail)
  }

  #encode(message: Message, version: number): Uint8Array {
    // Encode an append only once, because the same record goes to every backup in this turn.
    if (message.kind === 'append') return this.#appends.of(message, version)
    // Encode a Paxos proposal only once. A proposal is the largest control message, because it holds a group's whole
    // register with its history. It is also urgent, because it goes to all config servers while writes are paused.
    if (message.kind === 'propose') return this.#proposals.of(message, version)
    return this.#headed(encodeMessage(message, nodeText))
  }

  #headed(bytes: Uint8Array): Uint8Array {
    return this.#header === undefined ? bytes : joined(this.#header, bytes)
  }
}

function isSameAppend(a: Append, b: Append): boolean {
  return a.record === b.record && a.commitIndex === b.commitIndex && a.epoch === b.epoch
}
