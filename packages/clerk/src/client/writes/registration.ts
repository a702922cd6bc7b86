// The name under which the cluster knows a session (PROTOCOL 6). A nonce asks for it, a clerkId is
// it; asking again with the same nonce gets the same clerkId.
import { NONCE_BYTES } from '@coppice/protocol'
import type { ClerkId, Random, RegisteredMessage } from '@coppice/protocol'
import type { ReplicaLink } from '../routing/members.js'

export class Registration {
  readonly #random: Random
  #nonce: Uint8Array
  #clerkId: ClerkId = 0
  #asked = false
  #doubted = false

  constructor(random: Random) {
    this.#random = random
    this.#nonce = newNonce(random)
  }

  /** 0 until the cluster has given one. */
  get clerkId(): ClerkId {
    return this.#clerkId
  }

  /** Asked for, and not answered yet. */
  get asked(): boolean {
    return this.#asked
  }

  /** The server asked last did not lead: large requests leave only once one says that it does. */
  get doubted(): boolean {
    return this.#doubted
  }

  ask(link: ReplicaLink): void {
    this.#asked = true
    link.send({ kind: 'register', nonce: this.#nonce })
  }

  /** No answer is expected any more; the next turn may ask again. */
  forgetQuestion(): void {
    this.#asked = false
  }

  doubt(): void {
    this.#doubted = true
  }

  /** A server has answered requests, so it leads. */
  confirm(): void {
    this.#doubted = false
  }

  /** False: this answers no question of this session. */
  accept(message: RegisteredMessage): boolean {
    if (!this.#asked || !sameBytes(message.nonce, this.#nonce)) return false
    // The session it was registered as is the one that goes on; were it gone, its requests would be
    // told so.
    if (this.#clerkId === 0) this.#clerkId = message.clerkId
    this.#asked = false
    this.#doubted = false
    return true
  }

  /** Forgets the clerkId; the next question gets another one. */
  renew(): void {
    this.#clerkId = 0
    this.#nonce = newNonce(this.#random)
    this.#asked = false
    this.#doubted = false
  }
}

function newNonce(random: Random): Uint8Array {
  const nonce = new Uint8Array(NONCE_BYTES)
  for (let i = 0; i < NONCE_BYTES; i++) nonce[i] = Math.floor(random() * 256)
  return nonce
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}
