// A journal without a disk: order, floor and scans, and its portable form.
import { describe, expect, test } from 'vitest'
import { changeIndex, changeTopicEnd, CHANGE_HEADER_BYTES, readChanges } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { appendPortable, Journal, PortableChunks, PortableHistory } from '@coppice/replica'
import { PIECE_CHANGES } from '../../../../packages/replica/src/core/journal/pieces.ts'

const utf8 = new TextEncoder()

function add(log: Journal, index: number, topic: string, payload: string | Uint8Array = ''): void {
  const t = utf8.encode(topic)
  const p = typeof payload === 'string' ? utf8.encode(payload) : payload
  log.index = index
  log.change(0, 1, t, 0, t.length, p, 0, p.length)
}

/** Everything in it from `from` on, as text. */
function changesIn(log: Journal, from = log.floor): string[] {
  const seen: string[] = []
  log.scan(log.seek(from)!, log.end, Infinity, (chunk, start, end, index) => {
    const topicEnd = changeTopicEnd(chunk, start)
    const text = Buffer.from(chunk.subarray(start + CHANGE_HEADER_BYTES, topicEnd)).toString()
    seen.push(`${index}:${text}=${Buffer.from(chunk.subarray(topicEnd, end)).toString().slice(0, 8)}`)
    return true
  })
  return seen
}

/** Copies the changes that `log` has now, in the portable form. `between` runs after each piece. */
function copyOf(log: Journal, limit: number, between = (): void => {}): Journal {
  const { floor } = log
  const history = new PortableHistory(log.mark(0))
  const chunks = new PortableChunks()
  for (let number = 0; number < history.pieces; number++) {
    const piece = history.piece(number, history.blockOf(number)?.bytes)
    if (piece[0] === PIECE_CHANGES) chunks.add(piece.slice(1))
    between()
  }
  const copy = Object.assign(new Journal(limit), { floor })
  for (const change of chunks.take(floor)) appendPortable(copy, change)
  return copy
}

describe('changes', () => {
  test('a scan visits every change in order across blocks', () => {
    const log = new Journal(1_000_000)
    for (let i = 1; i <= 20_000; i++) add(log, i, `k${i % 7}`, `v${i}`)
    expect(changesIn(log)).toEqual(Array.from({ length: 20_000 }, (_, i) => `${i + 1}:k${(i + 1) % 7}=v${i + 1}`))
    expect(changesIn(log, 19_999)).toEqual(['19999:k0=v19999', '20000:k1=v20000'])
    expect(changesIn(log, 30_000)).toEqual([])
  })

  test('the floor rises with what is dropped, and nothing above it is missing', () => {
    const log = new Journal(4_000)
    for (let i = 1; i <= 1_000; i++) {
      add(log, i, 'key', `${i}`)
      const kept = changesIn(log)
      expect(kept[0]).toBe(`${log.floor}:key=${log.floor}`)
      expect(kept.length).toBe(i - log.floor + 1)
    }
    expect(log.floor).toBeGreaterThan(800)
    expect(log.end - log.start).toBeLessThanOrEqual(4_000)
  })

  test('the floor is above an entry of which only a part is left', () => {
    const log = new Journal(4_000)
    for (let n = 0; n < 200; n++) add(log, 7, `key${n}`, 'x'.repeat(40))
    expect(log.floor).toBe(8)
    expect(changesIn(log)).toEqual([])
    add(log, 8, 'a')
    expect(changesIn(log)).toEqual(['8:a='])
  })

  test('a large change has a block of its own that is never overwritten', () => {
    const log = new Journal(3 * 1024 * 1024)
    const large = new Uint8Array(300_000).fill(65)
    const lent: Uint8Array[] = []
    for (let i = 1; i <= 40; i++) {
      add(log, i, 'small', `${i}`)
      add(log, i, 'large', large)
      log.scan(log.seek(i)!, log.end, Infinity, (chunk, start, end) => {
        if (end - start > 200_000) lent.push(chunk.subarray(start, end))
        return true
      })
    }
    for (const [i, bytes] of lent.entries()) {
      expect(changeIndex(bytes, 0)).toBe(i + 1)
      expect(readChanges(bytes, 0, bytes.length)[0]!.payload.every((b) => b === 65)).toBe(true)
    }
  })

  test('a scan continues where it has stopped', () => {
    const log = new Journal(100_000)
    for (let i = 1; i <= 500; i++) add(log, i, 'k', `${i}`)
    const seen: number[] = []
    let at = log.start
    while (at < log.end) {
      at = log.scan(at, log.end, 100, (_, __, ___, index) => seen.push(index) > 0)
    }
    expect(seen).toEqual(Array.from({ length: 500 }, (_, i) => i + 1))
    const stopped = log.scan(log.start, log.end, Infinity, (_, __, ___, index) => index < 123)
    expect(log.indexAt(stopped)).toBe(123)
  })
})

describe('captures', () => {
  test('a copy is equal and stays equal', () => {
    const log = new Journal(20_000)
    const entry = (to: Journal, i: number): void => {
      add(to, i, `k${i % 5}`, 'v'.repeat((i * 37) % 200))
      if (i % 50 === 0) add(to, i, 'large', 'L'.repeat(3_000))
    }
    for (let i = 1; i <= 700; i++) entry(log, i)
    const copy = copyOf(log, 20_000)
    expect(copy.hash(nodeBytes)).toBe(log.hash(nodeBytes))
    for (let i = 701; i <= 1_500; i++) {
      entry(log, i)
      entry(copy, i)
      expect(copy.floor).toBe(log.floor)
    }
    expect(copy.hash(nodeBytes)).toBe(log.hash(nodeBytes))
    expect(changesIn(copy)).toEqual(changesIn(log))
  })

  test('a capture is not affected by later changes', () => {
    const log = new Journal(8_000)
    for (let i = 1; i <= 300; i++) add(log, i, 'key', `${i}`)
    const before = log.hash(nodeBytes)
    let i = 300
    const copy = copyOf(log, 8_000, () => {
      for (let n = 0; n < 200; n++) add(log, ++i, 'key', `${i}`)
    })
    expect(copy.hash(nodeBytes)).toBe(before)
  })
})
