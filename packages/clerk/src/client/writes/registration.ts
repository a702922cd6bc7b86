// The registration of a client session (PROTOCOL 6). The clerk sends a nonce and receives a clerkId. A retry with the
// same nonce gets the same clerkId.
import { NONCE_BYTES, sameBytes } from '@coppice/protocol'
import type { ClerkId, Random, RegisteredMessage } from '@coppice/protocol'
import type { ReplicaLink } from '../routing/members.ts'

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

  /** The id of the client session, or 0 until the cluster has assigned an id. */
  get clerkId(): ClerkId {
    return this.#clerkId
  }

  /** Whether a registration is in flight. */
  get asked(): boolean {
    return this.#asked
  }

  /**
   * Whether the last server that the session contacted turned out not to be the primary. Large requests are then held
   * until a server confirms that it is the primary.
   */
  get doubted(): boolean {
    return this.#doubted
  }

  ask(link: ReplicaLink): void {
    this.#asked = true
    link.send({ kind: 'register', nonce: this.#nonce })
  }

  /**
   * Stops waiting for the reply to the registration, so that the registration can be retried in the next event loop
   * turn.
   */
  forgetQuestion(): void {
    this.#asked = false
  }

  doubt(): void {
    this.#doubted = true
  }

  /** Called when a server has answered requests, which proves that this server is the primary. */
  confirm(): void {
    this.#doubted = false
  }

  /** Returns false if the message does not answer this session's registration. */
  accept(message: RegisteredMessage): boolean {
    if (!this.#asked || !sameBytes(message.nonce, this.#nonce)) return false
    // Keep the existing clerkId. If that session has expired, its requests will be rejected.
    if (this.#clerkId === 0) this.#clerkId = message.clerkId
    this.#asked = false
    this.#doubted = false
    return true
  }

  /** Forgets the clerkId, so that the next registration gets a new one. */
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
