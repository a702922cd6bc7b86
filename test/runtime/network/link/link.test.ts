// A seeded model test of two real links over a connection that delivers a few frames at a time. Every message
// arrives once and intact, each stream keeps its order at the production sizes, and small messages of other
// streams still overtake large ones. STREAM_ORDER_SEEDS sets the number of seeds.
import {
  BULK_OPERATION_BYTES,
  BULK_WINDOW_BYTES,
  CHANGE_CHUNK_BYTES,
  CHANGE_HEADER_BYTES,
  encodeHead,
  encodeMessage,
  FRAGMENT_BYTES,
  MAX_FRAME_BYTES,
  MAX_RECORD_BYTES,
  NEWEST_PROTOCOL,
  PROTOCOL_VERSION,
  SeededRandom,
  writeChangeHeader,
  writeU32,
  type Message,
} from '@coppice/protocol'
import { nodeText, type Channel, type ChannelOwner } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { Link } from '../../../../packages/runtime/src/network/link/link.ts'

const SEEDS = Number(process.env['STREAM_ORDER_SEEDS'] ?? 12)
const THRESHOLDS = [
  BULK_OPERATION_BYTES,
  FRAGMENT_BYTES,
  MAX_FRAME_BYTES,
  CHANGE_CHUNK_BYTES,
  BULK_WINDOW_BYTES,
  MAX_RECORD_BYTES,
]

/** One direction of a connection. Frames stay in its buffer until the test moves them. */
class SlowChannel implements Channel {
  owner!: ChannelOwner
  other!: SlowChannel
  bufferedBytes = 0
  readonly #frames: { frame: Uint8Array; sent: (() => void) | undefined }[] = []

  send(frame: Uint8Array, sent?: () => void): void {
    expect(frame.length).toBeLessThanOrEqual(MAX_FRAME_BYTES)
    this.bufferedBytes += frame.length
    this.#frames.push({ frame, sent })
  }

  move(count: number): void {
    for (; count > 0 && this.#frames.length > 0; count--) {
      const { frame, sent } = this.#frames.shift()!
      this.bufferedBytes -= frame.length
      this.other.owner.onFrame(frame, true)
      sent?.()
      if (this.bufferedBytes === 0) this.owner.onDrain()
    }
  }

  cork(): void {}
  uncork(): void {}
  close(): void {}
  cut(): void {}
}

function connected() {
  const [up, down] = [new SlowChannel(), new SlowChannel()]
  up.other = down
  down.other = up
  const arrived: Message[] = []
  const linkOn = (channel: SlowChannel, role: 'client' | 'replica'): Link => {
    const names = { id: '', storeId: '', incarnation: '', clusterId: 'c', group: 'main', token: '' }
    return new Link(channel, role === 'client', {
      hello: () => ({ version: PROTOCOL_VERSION, speaks: NEWEST_PROTOCOL, role, ...names }),
      refuse: () => undefined,
      onOpen: () => undefined,
      onMessage: (_, message) => arrived.push(message),
      onClose: (_, reason) => expect(reason).toBe('done'),
    })
  }
  const [client, replica] = [linkOn(up, 'client'), linkOn(down, 'replica')]
  up.owner.onOpen()
  up.move(1)
  down.move(1)
  return { arrived, client: { link: client, channel: up }, replica: { link: replica, channel: down } }
}

/** `count × (u32 length · bytes)` with one element. */
function opsOf(bytes: number, fill: number) {
  const buffer = new Uint8Array(4 + bytes).fill(fill)
  writeU32(buffer, 0, bytes)
  return { buffer, start: 0, end: buffer.length }
}

/** One change in the layout of protocol/src/formats/changes.ts. */
function changesOf(bytes: number, fill: number) {
  const buffer = new Uint8Array(CHANGE_HEADER_BYTES + bytes).fill(fill)
  writeChangeHeader(buffer, 0, fill, 0, 0, 0, bytes)
  return { buffer, start: 0, end: buffer.length }
}

/** Makes message number `n` of stream `id`, with about this many bytes. */
type Make = (id: number, n: number, bytes: number) => Message
const run = (clerkId: number, n: number) => ({ clerkId, firstRequestId: n, count: 1 })
const REFUSED = {
  kind: 'refused',
  of: 'requests',
  count: 1,
  reason: 'stale',
  expected: 0,
  epoch: 1,
  primary: '',
  message: '',
} as const

const KINDS: Record<'client' | 'replica', readonly (readonly [stream: string, Make])[]> = {
  client: [
    ['session', (id, n, bytes) => ({ kind: 'requests', ...run(id, n), firstIncomplete: 1, ops: opsOf(bytes, n) })],
    [
      'session',
      (id, n, bytes) => ({ kind: 'requests', ...run(id, n), firstIncomplete: 1, ops: opsOf(bytes, n), ordered: true }),
    ],
    ['session', (clerkId, n) => ({ kind: 'skip', clerkId, from: n, to: n, firstIncomplete: 1 })],
  ],
  replica: [
    [
      'session',
      (id, n, bytes) => ({ kind: 'replies', ...run(id, n), epoch: 1, minIndex: 1, replies: opsOf(bytes, n) }),
    ],
    ['session', (clerkId, firstId) => ({ ...REFUSED, clerkId, firstId })],
    [
      'watch',
      (watchId, next, bytes) => ({ kind: 'changes', watchId, epoch: 1, next, changes: changesOf(bytes, next) }),
    ],
    ['watch', (watchId, floor) => ({ kind: 'watchEnd', watchId, epoch: 1, reason: 'compacted', floor })],
  ],
}

const textOf = (message: Message): string => Buffer.from(encodeMessage(message, nodeText)).toString('latin1')

test.each(['client', 'replica'] as const)(
  'the messages of a %s keep the order of their stream around every size threshold',
  (side) => {
    let overtakings = 0
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = new SeededRandom(seed)
      const int = (n: number): number => Math.floor(random.next() * n)
      const ends = connected()
      const { link, channel } = ends[side]
      const sent: { stream: string; text: string }[] = []
      for (let n = 1; n <= 30; n++) {
        const [family, make] = KINDS[side][int(KINDS[side].length)]!
        const id = 1 + int(2)
        const message = make(id, n, int(2) === 0 ? int(100) : THRESHOLDS[int(THRESHOLDS.length)]! - 70 + int(80))
        sent.push({ stream: `${family} ${id}`, text: textOf(message) })
        // A server sends a large change from where it lies, as head and tail.
        if (message.kind === 'changes' && message.changes.end > FRAGMENT_BYTES)
          link.sendBytes(encodeHead(message, nodeText), message.changes.buffer)
        else link.send(message)
        channel.move(int(3))
      }
      channel.move(Infinity)
      expect(link.queuedBytes).toBe(0)
      const order = ends.arrived.map(textOf).map((text) => sent.findIndex((each) => each.text === text))
      expect(
        order.toSorted((a, b) => a - b),
        `seed ${seed}`,
      ).toEqual(sent.map((_, i) => i))
      for (const stream of new Set(sent.map((each) => each.stream))) {
        const own = order.filter((i) => sent[i]!.stream === stream)
        expect(own, `seed ${seed}, ${stream}`).toEqual(own.toSorted((a, b) => a - b))
      }
      overtakings += order.filter((i, at) => i > (order[at + 1] ?? Infinity)).length
      for (const each of [ends.client, ends.replica]) each.link.close('done')
    }
    expect(overtakings).toBeGreaterThan(0)
  },
)
