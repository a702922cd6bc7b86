// Counts what the servers and clients within this process do: frames, wake-ups, calls to the system,
// copies.
import { Socket } from 'node:net'
import type { Channel, ChannelOwner, Transport } from '@coppice/runtime'
import { vi } from 'vitest'
import { FrameReader } from '../../../packages/runtime/src/network/websocket/frame-reader.ts'
import { count } from './counts.ts'

const KINDS = new Map([
  [1, 'requests'],
  [26, 'requests'],
  [17, 'replies'],
  [32, 'append'],
  [33, 'appendAck'],
  [34, 'commit'],
  [37, 'commit'],
])

/** The transport of one process, with what passes it counted. */
export function metered(transport: Transport): Transport {
  let isAwake = false
  const wake = () => {
    if (isAwake) return
    isAwake = true
    count('wake-ups')
    setImmediate(() => (isAwake = false))
  }
  const dial = (address: string) => new MeteredChannel(transport.dial(address), wake)
  return {
    ...transport,
    dial,
    dialForCallers: dial,
    listen: (address, onChannel, ...others) =>
      transport.listen(address, (channel, from) => onChannel(new MeteredChannel(channel, wake), from), ...others),
  }
}

class MeteredChannel implements Channel {
  readonly #channel: Channel
  readonly #wake: () => void

  constructor(channel: Channel, wake: () => void) {
    this.#channel = channel
    this.#wake = wake
  }

  set owner(owner: ChannelOwner) {
    this.#channel.owner = {
      onOpen: () => owner.onOpen(),
      onFrame: (frame, isBinary) => {
        this.#wake()
        owner.onFrame(frame, isBinary)
      },
      onDrain: () => owner.onDrain(),
      onError: (...why) => owner.onError(...why),
      onClose: (...why) => owner.onClose(...why),
    }
  }

  get bufferedBytes() {
    return this.#channel.bufferedBytes
  }

  send(frame: Uint8Array, sent?: () => void) {
    count(`frames: ${KINDS.get(frame[0]!) ?? 'others'}`)
    this.#channel.send(frame, sent)
  }

  cork() {
    this.#channel.cork()
  }

  uncork() {
    this.#channel.uncork()
  }

  close(code: number, reason: string) {
    this.#channel.close(code, reason)
  }

  cut() {
    this.#channel.cut()
  }

  admit() {
    this.#channel.admit?.()
  }
}

/** Reads and writes of all sockets, and bytes that are copied from one buffer into another. */
export function watchProcess() {
  for (const name of ['_write', '_writev']) watch(Socket.prototype, name, () => count('writes to sockets'))
  watch(FrameReader.prototype, 'push', () => count('reads of sockets'))
  const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as object
  const copied = (bytes: unknown) => count('bytes copied', (bytes as Uint8Array).length)
  watch(typedArray, 'set', ([from]) => copied(from))
  watch(typedArray, 'slice', (_, copy) => copied(copy))
  watch(Buffer, 'concat', (_, joined) => copied(joined))
  watch(Buffer.prototype, 'copy', (_, bytes) => count('bytes copied', bytes as number))
}

/** `note` hears of each call: what was given, and what was answered. */
function watch(owner: object, name: string, note: (given: readonly unknown[], answer: unknown) => void) {
  const spied = owner as Record<string, (...given: unknown[]) => unknown>
  const own = spied[name]!
  vi.spyOn(spied, name).mockImplementation(function (this: unknown, ...given) {
    const answer = own.apply(this, given)
    note(given, answer)
    return answer
  })
}
