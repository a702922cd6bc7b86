// One direction of a client connection, with the production codec, send order and reassembly. Frames arrive one by one,
// so a large message takes several network latencies, and small messages overtake it. This class checks invariant I13:
// the messages of a watch or of a client session arrive in the order in which they were sent.
import {
  decodeMessage,
  DEFAULT_FRAMING,
  encodeMessage,
  FrameScheduler,
  isFragment,
  Reassembly,
  type LinkKind,
  type Message,
  type TextPort,
} from '@coppice/protocol'
import { check } from './violation.ts'

/** The socket buffer holds this many fragments, as in production. */
const WINDOW_FRAGMENTS = 4

export interface FramedWayPorts {
  readonly kind: LinkKind
  readonly text: TextPort
  readonly fragmentBytes: number
  /** Calls `arrive` after a latency, in the order of the calls, unless the connection breaks. */
  transmit(arrive: () => void): void
  deliver(message: Message): void
  /** A message has arrived before one that was sent earlier. */
  onOvertaking(): void
}

interface Sent {
  readonly bytes: Uint8Array
  readonly kind: Message['kind']
  readonly stream: string | undefined
}

export class FramedWay {
  /** Bytes of the frames that are in flight. */
  bufferedBytes = 0
  receivedBytes = 0
  readonly #ports: FramedWayPorts
  readonly #scheduler: FrameScheduler
  readonly #reassembly = new Reassembly()
  /** Messages that were sent and have not arrived, oldest first. */
  readonly #sent: Sent[] = []

  constructor(ports: FramedWayPorts) {
    this.#ports = ports
    const { fragmentBytes } = ports
    const framing = { ...DEFAULT_FRAMING, fragmentBytes, windowBytes: WINDOW_FRAGMENTS * fragmentBytes }
    this.#scheduler = new FrameScheduler(this, () => this.#scheduler.pump(), framing)
  }

  get queuedBytes(): number {
    return this.bufferedBytes + this.#scheduler.waitingBytes
  }

  sendMessage(message: Message): void {
    const bytes = encodeMessage(message, this.#ports.text).slice()
    this.#sent.push({ bytes, kind: message.kind, stream: streamName(message) })
    this.#scheduler.send(bytes)
  }

  /** Transmits one frame. The FrameScheduler calls this method in place of a socket's `send`. */
  send(frame: Uint8Array, taken?: () => void): void {
    this.bufferedBytes += frame.length
    this.#ports.transmit(() => {
      this.bufferedBytes -= frame.length
      this.receivedBytes += frame.length
      if (taken !== undefined) taken()
      else if (this.bufferedBytes === 0) this.#scheduler.pump()
      const bytes = isFragment(frame[0]) ? this.#reassembly.add(frame) : frame
      if (bytes !== undefined) this.#arrived(bytes)
    })
  }

  #arrived(bytes: Uint8Array): void {
    const at = this.#sent.findIndex((each) => isSame(each.bytes, bytes))
    check(at >= 0, 'I13', () => `a message of ${bytes.length} bytes arrives that was not sent`)
    const [{ kind, stream }] = this.#sent.splice(at, 1) as [Sent]
    if (at > 0) this.#ports.onOvertaking()
    const passed = stream === undefined ? undefined : this.#sent.slice(0, at).find((each) => each.stream === stream)
    check(
      passed === undefined,
      'I13',
      () => `${kind} of ${stream} overtakes ${passed!.kind} of ${passed!.bytes.length} bytes`,
    )
    this.#ports.deliver(decodeMessage(bytes, this.#ports.kind, this.#ports.text))
  }
}

/**
 * Returns the name of the ordered stream (a watch or a client session) that a message belongs to. The name is derived
 * from the decoded message, whereas production code reads it from the bytes. The check is thus independent of the
 * production code.
 */
function streamName(message: Message): string | undefined {
  if ('watchId' in message) return `watch ${message.watchId}`
  const isOfSession = 'clerkId' in message && message.clerkId !== 0 && message.kind !== 'registered'
  return isOfSession ? `session ${message.clerkId}` : undefined
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return a === b || (a.length === b.length && a.every((byte, i) => byte === b[i]))
}
