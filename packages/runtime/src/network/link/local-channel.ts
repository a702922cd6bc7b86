// A connection from a server to itself, in memory. Frames arrive at the end of the turn in which they were sent.
import { isFragment } from '@coppice/protocol'
import { afterTurn } from '../../process/time/turn.ts'
import type { CertificateName } from '../tls/certificate-name.ts'
import type { Channel, ChannelOwner } from './channel.ts'
import { CLOSE_GOING_AWAY } from './close-codes.ts'

/** The address of a client that is connected in memory. */
export const IN_PROCESS = 'in-process'

class LocalChannel implements Channel {
  owner!: ChannelOwner
  other!: LocalChannel
  readonly isLocal = true
  readonly secure: boolean
  readonly peer: CertificateName | undefined
  bufferedBytes = 0
  #frames: { readonly frame: Uint8Array; readonly sent: (() => void) | undefined }[] = []
  #isClosing = false
  readonly #isServer: boolean

  constructor(isServer: boolean, secure: boolean, peer: CertificateName | undefined) {
    this.#isServer = isServer
    this.secure = secure
    this.peer = peer
  }

  send(frame: Uint8Array, sent?: () => void): void {
    if (this.#isClosing) return
    this.bufferedBytes += frame.length
    if (this.#frames.push({ frame, sent }) === 1) afterTurn(this.#deliver)
  }

  /** Frames are always delivered together, so there is nothing to cork. */
  cork(): void {}
  uncork(): void {}

  close(code: number, reason: string): void {
    if (this.#isClosing) return
    this.#isClosing = this.other.#isClosing = true
    afterTurn(() => {
      this.other.owner.onClose(code, reason)
      this.owner.onClose(code, reason)
    })
  }

  cut(): void {
    this.close(CLOSE_GOING_AWAY, '')
  }

  readonly #deliver = (): void => {
    const frames = this.#frames
    this.#frames = []
    for (const { frame, sent } of frames) {
      // The receiver may keep a message. A server encodes each reply for one client, and reassembly copies fragments.
      this.other.owner.onFrame(this.#isServer || isFragment(frame[0]) ? frame : new Uint8Array(frame), true)
      this.bufferedBytes -= frame.length
      sent?.()
    }
    if (this.bufferedBytes === 0) this.owner.onDrain()
  }
}

/** Returns the two ends of a connection. The accepting end sees `peer` as the certificate of the dialing end. */
export function localChannels(
  secure: boolean,
  peer: CertificateName | undefined,
): Record<'dialed' | 'accepted', Channel> {
  const dialed = new LocalChannel(false, secure, undefined)
  const accepted = new LocalChannel(true, secure, peer)
  dialed.other = accepted
  accepted.other = dialed
  afterTurn(() => dialed.owner.onOpen())
  return { dialed, accepted }
}
