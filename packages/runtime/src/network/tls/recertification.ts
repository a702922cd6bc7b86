// Shows a server's renewed certificate on a connection that is already open (PROTOCOL 10). The connection then outlasts the
// CA of its handshake. A statement is `base64 signature · line feed · PEM chain`.
import { sign, verify } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { DecodeError } from '@coppice/protocol'
import type { TLSSocket, X509Certificate } from '../../process/node-types.ts'
import { nameIn } from './certificate-name.ts'
import type { Credentials } from './credentials.ts'
import { OpenConnections } from './open-connections.ts'
import { certificatesIn } from './pem.ts'
import { proofOf } from './proof.ts'

export class Recertification {
  readonly #credentials: Credentials
  readonly #socket: TLSSocket
  readonly #isDialed: boolean

  constructor(credentials: Credentials, socket: TLSSocket, isDialed: boolean) {
    this.#credentials = credentials
    this.#socket = socket
    this.#isDialed = isDialed
  }

  /** Calls `send` whenever this server's credentials have changed. Returns a function that unsubscribes. */
  onRenewal(send: (statement: string) => void): () => void {
    return this.#credentials.onChange(() => {
      if (this.#socket.destroyed) return
      const { chain, contextOptions } = this.#credentials
      const signature = sign(null, this.#challengeFor(this.#isDialed), String(contextOptions.key))
      send(`${signature.toString('base64')}\n${chain}`)
    })
  }

  /** Takes a statement of the other end. Its issuer is checked when a CA is dropped, because it may be unknown until then. */
  accept(statement: string): void {
    if (this.#socket.destroyed) return
    try {
      OpenConnections.of(this.#credentials).addRenewed(this.#socket, this.#chainIn(statement))
    } catch (error) {
      throw new DecodeError(`the renewed certificate is refused: ${(error as Error).message}`)
    }
  }

  #chainIn(statement: string): readonly X509Certificate[] {
    const chain = certificatesIn(statement)
    const [leaf] = chain
    if (leaf === undefined || !isDeepStrictEqual(nameIn(leaf), proofOf(this.#socket)!.name))
      throw new Error('it does not name the server of this connection')
    const signature = Buffer.from(statement.split('\n', 1)[0]!, 'base64')
    if (!verify(null, this.#challengeFor(!this.#isDialed), leaf.publicKey, signature))
      throw new Error('its key has not signed for this connection')
    return chain
  }

  /** Differs for each connection and each of its ends, so a statement is of no use anywhere else. */
  #challengeFor(isDialed: boolean): Uint8Array {
    return this.#socket.exportKeyingMaterial(32, 'EXPORTER-coppice-renewal', Buffer.of(Number(isDialed)))
  }
}
