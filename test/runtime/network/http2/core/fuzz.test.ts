// Seeded sessions of valid, invalid and corrupted frames against the HTTP/2 core, with a random owner. A model of the
// client checks everything that the core sends, and a twin checks that the cutting of the input makes no difference.
import { expect, test } from 'vitest'
import { rounds } from '../../../../kit/index.mjs'
import { ACK, block, bytes, CONTINUATION, DATA, END_HEADERS, END_STREAM, frame, GOAWAY, HEADERS } from './peer.ts'
import { PADDED, Peer, PING, POST, RST, SETTINGS, settings, text, u32, WINDOW, type Frame } from './peer.ts'
import { seeded } from '../../../../kit/random.mjs'

const STEPS = 80

function check(condition: unknown, rule: string): asserts condition {
  if (!condition) throw new Error(rule)
}

class Session {
  readonly peer: Peer
  readonly twin: Peer
  readonly #seen: Set<string>
  readonly #random: () => number
  #nextId = 1
  /** The open streams, by the events of the core. */
  readonly #streams = new Map<number, { held: number; queued: number; phase: 'new' | 'responding' | 'finished' }>()
  /** The windows of the client, which are known until it has sent bytes that the model cannot interpret. */
  #windows: Map<number, number> | undefined = new Map([[0, 65_535]])
  #initialWindow = 65_535
  #lastStreamId = Infinity
  #lastRequest = 0
  /** The bytes that the client may still send on the connection. */
  #credit = 65_535

  constructor(seed: number, seen: Set<string>) {
    this.#random = seeded(seed)
    this.#seen = seen
    const authenticated = this.#below(2) === 0
    this.peer = new Peer({ authenticated })
    this.twin = new Peer({ authenticated })
    this.#checkOutput(this.peer.greeting)
  }

  run(): void {
    for (let step = 0; step < STEPS && !this.peer.server.isClosed; step++) {
      if (this.#below(3) === 0) this.#act()
      else this.#receive(this.#below(40) === 0 ? this.#corrupted(this.#input()) : this.#input())
      this.#exchange()
    }
    const wasOpen = !this.peer.server.isClosed
    for (const id of [...this.#streams.keys()]) this.#both((server) => server.reset(id, 8))
    this.#exchange()
    check(this.#streams.size === 0, 'every stream closes')
    if (wasOpen && this.#windows !== undefined) check(this.#credit > 40_000, 'closed streams give their window back')
  }

  #below(bound: number): number {
    return Math.floor(this.#random() * bound)
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#below(values.length)]!
  }

  #noise(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.#below(256)))
  }

  #both(act: (server: Peer['server']) => void): void {
    for (const { server } of [this.peer, this.twin]) act(server)
  }

  #input(): Buffer {
    const id = this.#nextId === 1 ? 0 : Math.max(1, this.#nextId - 2 - 2 * this.#below(4))
    const kind = id === 0 ? 0 : this.#below(12)
    const end = this.#below(4) === 0 ? END_STREAM : 0
    if (kind < 3) {
      const opened = (this.#nextId += 2) - 2
      const extra = [
        [],
        [0x40, ...text('a'), ...text('b'.repeat(this.#below(2_000))), 0xbe],
        [0x0f, 13, 1, 0x35],
        [0x88],
      ]
      const fields = bytes(block(POST), this.#below(2) === 0 ? [] : this.#pick(extra))
      const cut = this.#below(fields.length)
      this.#windows?.set(opened, this.#initialWindow)
      if (kind > 0) return frame(HEADERS, END_HEADERS | end, opened, fields)
      return bytes(
        frame(HEADERS, end, opened, fields.subarray(0, cut)),
        frame(CONTINUATION, END_HEADERS, opened, fields.subarray(cut)),
      )
    }
    if (kind < 7) {
      const length = Math.min(this.#pick([0, 5, 300, 16_384]), Math.max(0, this.#credit + this.#below(2)))
      this.#credit -= length
      return length < 5
        ? frame(DATA, end, id, Buffer.alloc(length))
        : frame(DATA, end | PADDED, id, [3], Buffer.alloc(length - 1))
    }
    if (kind < 9) {
      const [target, increment] = [
        kind === 7 ? 0 : id,
        this.#below(60) === 0 ? 2 ** 31 - 1 : this.#pick([1, 100, 70_000]),
      ]
      this.#windows?.set(target, this.#windows.get(target)! + increment)
      return frame(WINDOW, 0, target, u32(increment))
    }
    if (kind === 9)
      return this.#pick([frame(RST, 0, id, u32(8)), frame(HEADERS, END_HEADERS | end, id, block([['a', 'b']]))])
    if (kind === 10) return this.#pick([frame(PING, 0, 0, this.#noise(8)), frame(PING, ACK, 0, u32(0), u32(2))])
    const window = this.#pick([0, 50, 65_535, 1_000_000])
    for (const [each, bytes] of this.#windows ?? [])
      if (each > 0) this.#windows!.set(each, bytes + window - this.#initialWindow)
    this.#initialWindow = window
    return settings([4, window], [1, this.#below(5_000)])
  }

  #corrupted(input: Buffer): Buffer {
    this.#windows = undefined
    const id = this.#pick([0, 1, 2, this.#nextId, 2 ** 32 - 1])
    switch (this.#below(4)) {
      case 0:
        return frame(this.#below(11), this.#below(256), id, this.#noise(this.#pick([0, 1, 4, 5, 6, 8, 30])))
      case 1:
        return frame(HEADERS, END_HEADERS, (this.#nextId += 2) - 2, this.#noise(this.#below(12)))
      case 2:
        return input.subarray(0, this.#below(input.length))
      default:
        return input.map((byte, i) => (i < 64 && this.#below(12) === 0 ? byte ^ (1 << this.#below(8)) : byte)) as Buffer
    }
  }

  #receive(input: Buffer): void {
    this.peer.server.receive(this.peer.now, input)
    for (let at = 0; at < input.length;)
      this.twin.server.receive(this.peer.now, input.subarray(at, (at += this.#pick([1, 2, 7, 9, 5_000]))))
  }

  #act(): void {
    const kind = this.#below(40)
    if (kind === 0) return this.#both((server) => server.shutDown(this.peer.now, 'stop'))
    if (kind === 1) return this.#both((server) => server.authenticate())
    if (kind < 4) {
      const now = (this.peer.now += this.#pick([500, 21_000]))
      return this.#both((server) => server.tick(now))
    }
    if (this.#streams.size === 0) return
    const [id, stream] = this.#pick([...this.#streams])
    const { held, phase } = stream
    if (kind < 6) this.#both((server) => server.reset(id, 8))
    else if (kind < 14 || phase === 'finished') {
      stream.held = 0
      this.#both((server) => server.release(id, held))
    } else if (kind < 20) {
      stream.phase = 'finished'
      this.#both((server) =>
        phase === 'responding' && kind < 17 ? server.end(id) : server.finish(id, Uint8Array.of(0x88)),
      )
    } else {
      const data = Buffer.alloc(this.#pick([1, 200, 40_000]))
      if (phase === 'new' && kind < 24) this.#both((server) => server.inform(id, Uint8Array.of(0x88)))
      if (phase === 'new') this.#both((server) => server.respond(id, Uint8Array.of(0x88)))
      stream.phase = 'responding'
      stream.queued += data.length
      this.#both((server) => server.send(id, data))
    }
  }

  #exchange(): void {
    const maxBytes = this.#pick([100, 20_000, Infinity])
    const [frames, twinFrames] = [this.peer.read(maxBytes), this.twin.read(maxBytes)]
    const same = (a: Frame, b: Frame) =>
      a.type === b.type && a.flags === b.flags && a.id === b.id && a.payload.equals(b.payload)
    check(
      frames.length === twinFrames.length && frames.every((each, i) => same(each, twinFrames[i]!)),
      'the twin sends the same',
    )
    check(this.peer.eventNames === this.twin.eventNames, 'the twin has the same events')
    this.twin.events.length = 0
    this.#checkOutput(frames)
    for (const event of this.peer.events.splice(0)) {
      const { kind, id } = event
      this.#seen.add(kind)
      if (kind === 'request') {
        check(
          id > this.#lastRequest && id % 2 === 1 && id <= this.#lastStreamId,
          'requests have new IDs that GOAWAY allows',
        )
        this.#streams.set((this.#lastRequest = id), { held: 0, queued: 0, phase: 'new' })
      }
      const stream = this.#streams.get(id)
      check(stream, 'events concern open streams')
      if (kind === 'data') check((stream.held += event.bytes.length) <= 256 * 1024, 'a stream holds at most its window')
      if (kind === 'drain') check(stream.queued === 0, 'a drained stream has sent everything')
      if (kind === 'closed') this.#streams.delete(id)
    }
  }

  #checkOutput(frames: readonly Frame[]): void {
    for (const { type, flags, id, payload } of frames) {
      const stream = this.#streams.get(id)
      check(payload.length <= 16_384, 'frames have the default size')
      if (type === DATA && flags & END_STREAM) {
        check(payload.length === 0 && stream?.queued === 0 && stream.phase === 'finished', 'the end follows all data')
      } else if (type === DATA) {
        check(stream && (stream.queued -= payload.length) >= 0, 'only queued data is sent')
        for (const each of this.#windows === undefined ? [] : [0, id]) {
          this.#windows!.set(each, this.#windows!.get(each)! - payload.length)
          check(this.#windows!.get(each)! >= 0, 'data stays within the windows')
        }
      } else if (type === HEADERS) {
        check(stream, 'only open streams are answered')
        if (flags & END_STREAM) check(stream.queued === 0 && stream.phase === 'finished', 'trailers follow all data')
      } else if (type === WINDOW) {
        check(payload.readUInt32BE() > 0, 'windows grow')
        if (id === 0) this.#credit += payload.readUInt32BE()
        if (this.#windows !== undefined) check(this.#credit <= 4 * 2 ** 20, 'no byte is released twice')
      } else if (type === GOAWAY) {
        check(payload.readUInt32BE() <= this.#lastStreamId, 'the last stream ID never grows')
        check((this.#lastStreamId = payload.readUInt32BE()) >= this.#lastRequest, 'GOAWAY covers every request')
        this.#seen.add(`goaway ${payload.readUInt32BE(4)}`)
      } else if (type === RST) this.#seen.add(`reset ${payload.readUInt32BE()}`)
      else check((type === SETTINGS || type === PING) && id === 0, 'a server sends no other frames')
    }
  }
}

test('random sessions break no rule of the protocol, however their bytes are cut', { timeout: 7_200_000 }, () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= rounds(1_000, 500_000); seed++) {
    try {
      new Session(seed, seen).run()
    } catch (cause) {
      throw new Error(`seed ${seed}: ${(cause as Error).message}`, { cause })
    }
  }
  const errors = [
    ...[0, 1, 3, 6, 9].map((code) => `goaway ${code}`),
    ...[0, 1, 3, 5, 7, 8].map((code) => `reset ${code}`),
  ]
  expect([...seen]).toEqual(expect.arrayContaining(['request', 'data', 'end', 'drain', 'closed', ...errors]))
})
