// Watches of a clerk: where they are served, how they go on at another replica without a gap or a
// repetition, credit, ends, what is left.
import { describe, expect, test } from 'vitest'
import { CHANGE_HEADER_BYTES, CompactedError, MAX_WATCHES_PER_CONNECTION, writeChangeHeader } from '@coppice/protocol'
import type { Change, CoppiceError, Index, WatchEndReason, WatchMessage } from '@coppice/protocol'
import type { Clerk, WatchHandle } from '@coppice/clerk/core'
import { FakeCluster, bytesOf, textOf } from '../support/fake-cluster.ts'
import type { FakeLink } from '../support/fake-network.ts'

const KiB = 1024

/** Some changes as they travel. */
function changesOf(list: readonly (readonly [index: Index, topic: string, payload?: string])[]) {
  const parts: number[] = []
  for (const [index, topic, payload = ''] of list) {
    const b = new Uint8Array(CHANGE_HEADER_BYTES + topic.length + payload.length)
    writeChangeHeader(b, 0, index, 0, 0, topic.length, payload.length)
    b.set(bytesOf(topic + payload), CHANGE_HEADER_BYTES)
    parts.push(...b)
  }
  return { buffer: Uint8Array.from(parts), start: 0, end: parts.length }
}

/** A watch, and the replica that serves it. */
class Watched {
  readonly received: string[] = []
  readonly sizes: number[] = []
  readonly synced: Index[] = []
  readonly ends: CoppiceError[] = []
  readonly asked: { at: string; message: WatchMessage }[] = []
  readonly credits: number[] = []
  readonly handle: WatchHandle
  unwatched = 0
  readonly #cluster: FakeCluster
  #link: FakeLink | undefined

  constructor(cluster: FakeCluster, clerk: Clerk, from = 0, windowBytes?: number) {
    this.#cluster = cluster
    cluster.onWatch = (at, link, message) => {
      if (message.kind === 'watch') {
        this.#link = link
        this.asked.push({ at, message })
      }
      if (message.kind === 'credit') this.credits.push(message.bytes)
      if (message.kind === 'unwatch') this.unwatched++
    }
    const filter = {
      stream: 0,
      topic: bytesOf('t'),
      exact: false,
      from,
      ...(windowBytes === undefined ? {} : { windowBytes }),
    }
    this.handle = clerk.watch(filter, {
      changes: (batch: readonly Change[]) => {
        for (const { index, topic, size } of batch) {
          this.received.push(`${index}${textOf(topic)}`)
          this.sizes.push(size)
        }
      },
      synced: (next) => this.synced.push(next),
      end: (error) => this.ends.push(error),
    })
  }

  get at(): string {
    return this.asked.at(-1)!.at
  }
  get request(): WatchMessage {
    return this.asked.at(-1)!.message
  }

  async deliver(next: Index, list: Parameters<typeof changesOf>[0] = []): Promise<void> {
    const { watchId } = this.request
    this.#link!.reply({ kind: 'changes', watchId, epoch: 1, next, changes: changesOf(list) })
    await this.#cluster.time.run(20)
  }
  async end(reason: WatchEndReason, floor = 0): Promise<void> {
    this.#link!.reply({ kind: 'watchEnd', watchId: this.request.watchId, epoch: 1, reason, floor })
    await this.#cluster.time.run(900)
  }
  async breakLink(): Promise<void> {
    this.#link!.break('reset by the test')
    await this.#cluster.time.run(900)
  }
}

async function watched(from = 0, windowBytes?: number) {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  const w = new Watched(cluster, clerk, from, windowBytes)
  await cluster.time.run(100)
  return { cluster, clerk, w }
}

describe('goes on elsewhere', () => {
  test('a watch stays at a replica that has accepted it and reads old history for a long time', async () => {
    const { cluster, clerk, w } = await watched(3)
    await w.deliver(0)
    await cluster.time.run(20_000)
    expect([w.asked.length, w.synced]).toEqual([1, []])
    await w.breakLink()
    expect(w.request.from).toBe(3)
    await clerk.close()
  })

  test('a watch resumes at its next index when its link is lost', async () => {
    const { clerk, w } = await watched()
    expect(w.request).toMatchObject({ stream: 0, exact: false, from: 0, credit: KiB * KiB })
    await w.deliver(5)
    expect(w.synced).toEqual([5])
    await w.deliver(8, [
      [5, 'a'],
      [7, 'b'],
    ])
    await w.breakLink()
    expect(w.asked.length).toBe(2)
    expect(w.request.from).toBe(8)
    await w.deliver(10, [[9, 'c']])
    expect(w.received).toEqual(['5a', '7b', '9c'])
    await clerk.close()
  })

  test('a watch that has delivered nothing starts from the present again', async () => {
    const { clerk, w } = await watched()
    await w.breakLink()
    expect(w.request.from).toBe(0)
    await clerk.close()
  })

  test('a watch that resumes within an entry does not repeat its first changes', async () => {
    const { clerk, w } = await watched()
    await w.deliver(7, [
      [6, 'a'],
      [7, 'b'],
    ])
    await w.deliver(7, [[7, 'c']])
    await w.breakLink()
    expect(w.request.from).toBe(7)
    // It comes from its beginning, and in other portions.
    await w.deliver(7, [[7, 'b']])
    await w.deliver(9, [
      [7, 'c'],
      [7, 'd'],
      [8, 'e'],
    ])
    expect(w.received).toEqual(['6a', '7b', '7c', '7d', '8e'])
    await w.breakLink()
    expect(w.request.from).toBe(9)
    await clerk.close()
  })

  test('a redirected watch resumes at another replica once the new configuration is known', async () => {
    const { cluster, clerk, w } = await watched()
    await w.deliver(5)
    cluster.elect(['r4'])
    await w.end('moved')
    expect(w.at).toBe('r4')
    expect(w.request.from).toBe(5)
    expect(w.ends).toEqual([])
    await clerk.close()
  })

  test('a watch finds a new member when all are gone, although no call is open', async () => {
    const { cluster, clerk, w } = await watched()
    await w.deliver(5)
    cluster.elect(['r4'])
    for (const id of ['r1', 'r2', 'r3']) cluster.network.kill(`${id}:1`)
    await cluster.time.run(5_000)
    expect(w.at).toBe('r4')
    await clerk.close()
  })

  test('a watch ignores messages from a link that it has left', async () => {
    const { clerk, w } = await watched()
    await w.deliver(5)
    await w.breakLink()
    await w.deliver(6, [[5, 'a']])
    expect(w.received).toEqual(['5a'])
    await clerk.close()
  })
})

describe('credit', () => {
  test('a watch returns credit in portions as bytes are consumed', async () => {
    const { cluster, clerk, w } = await watched(0, 4 * KiB)
    expect(w.request.credit).toBe(4 * KiB)
    await w.deliver(3, [[2, 'a', 'x'.repeat(2 * KiB)]])
    await cluster.time.run(50)
    expect(w.credits).toEqual([])
    w.handle.consumed(w.sizes[0]!)
    await cluster.time.run(50)
    expect(w.credits).toEqual(w.sizes)
    await clerk.close()
  })

  test('a watch gives its next replica the rest of its window', async () => {
    const { clerk, w } = await watched(0, 4 * KiB)
    await w.deliver(3, [[2, 'a', 'x'.repeat(3 * KiB)]])
    await w.breakLink()
    expect(w.request.credit).toBe(4 * KiB - w.sizes[0]!)
    await w.deliver(5, [[4, 'b', 'x'.repeat(3 * KiB)]])
    await w.breakLink()
    expect(w.request.credit).toBe(0)
    await clerk.close()
  })
})

describe('ends', () => {
  test('a watch is compacted once every member has said so, with the lowest floor', async () => {
    const { clerk, w } = await watched(5)
    for (const floor of [300, 100, 200]) await w.end('compacted', floor)
    expect(new Set(w.asked.map(({ at }) => at)).size).toBe(3)
    expect(w.ends[0]).toBeInstanceOf(CompactedError)
    expect(w.ends[0]).toMatchObject({ code: 'COMPACTED', outcome: 'not-applied', floor: 100 })
    expect(clerk.counts.watches).toBe(0)
    await clerk.close()
  })

  test('a watch whose changes one member lacks continues at another', async () => {
    const { clerk, w } = await watched(5)
    const { at } = w
    await w.end('compacted', 100)
    expect(w.at).not.toBe(at)
    await w.deliver(6, [[5, 'a']])
    expect([w.received, w.ends]).toEqual([['5a'], []])
    await clerk.close()
  })

  test('a watch fails if every replica is overloaded', async () => {
    const { clerk, w } = await watched()
    for (let i = 0; i < 20 && w.ends.length === 0; i++) await w.end('overloaded')
    expect(w.ends[0]).toMatchObject({ code: 'OVERLOADED', outcome: 'not-applied' })
    expect(new Set(w.asked.map(({ at }) => at)).size).toBeGreaterThan(1)
    await clerk.close()
  })

  test('closing a watch notifies the replica and delivers nothing more', async () => {
    const { cluster, clerk, w } = await watched()
    w.handle.close()
    w.handle.close()
    await cluster.time.run(50)
    expect(w.unwatched).toBe(1)
    await w.deliver(5, [[4, 'a']])
    expect(w.received).toEqual([])
    expect(w.ends).toEqual([])
    await clerk.close()
  })

  test('closing the clerk ends all watches and leaves no timer', async () => {
    const { cluster, clerk, w } = await watched()
    await clerk.close()
    expect(w.ends[0]).toMatchObject({ code: 'CLOSED' })
    await cluster.time.run(5_000)
    expect(cluster.time.pending).toBe(0)
    expect(() =>
      clerk.watch({ stream: 0, topic: bytesOf('t'), exact: true }, { changes: () => {}, end: () => {} }),
    ).toThrow('closed')
  })

  test("a watch beyond the clerk's limit fails at once, and a gateway's feeds do not count", async () => {
    const cluster = new FakeCluster()
    const clerk = cluster.newClerk()
    const open = (): WatchHandle =>
      clerk.watch({ stream: 0, topic: bytesOf('t'), exact: true }, { changes: () => {}, end: () => {} })
    const feed = { stream: 0, topic: bytesOf('t'), exact: true, view: bytesOf('v') }
    const openFeed = (): WatchHandle => clerk.watch(feed, { changes: () => {}, end: () => {} })
    openFeed()
    for (let i = 0; i < MAX_WATCHES_PER_CONNECTION; i++) open()
    openFeed().close()
    expect(open).toThrow(expect.objectContaining({ code: 'OVERLOADED' }) as Error)
    await clerk.close()
  })
})

test('an idle watch sends nothing and has no timer', async () => {
  const { cluster, clerk, w } = await watched()
  await w.deliver(5)
  await cluster.time.run(5_000)
  const { length } = cluster.received
  expect(cluster.time.pending).toBe(0)
  await cluster.time.run(60_000)
  expect(cluster.received.length).toBe(length)
  await clerk.close()
})

describe('begins now', () => {
  test('a watch starts where the replica began if the clerk has not written since', async () => {
    const { clerk, w } = await watched()
    await w.deliver(9, [[8, 'a']])
    expect(w.asked.length).toBe(1)
    expect(w.received).toEqual(['8a'])
    await clerk.close()
  })

  test("a watch restarts at a later write of its clerk that precedes the replica's start", async () => {
    const { cluster, clerk, w } = await watched()
    const reply = clerk.submit(bytesOf('x'))
    await cluster.time.run(100)
    const index = Number(textOf(await reply).split(':')[0])
    await w.deliver(50, [[49, 'late']])
    expect(w.received).toEqual([])
    expect(w.request.from).toBe(index)
    await w.deliver(50, [
      [index, 'mine'],
      [49, 'late'],
    ])
    expect(w.received).toEqual([`${index}mine`, '49late'])
    await clerk.close()
  })

  test('a write before the watch does not move its start', async () => {
    const cluster = new FakeCluster()
    const clerk = cluster.newClerk()
    const reply = clerk.submit(bytesOf('x'))
    await cluster.time.run(100)
    await reply
    const w = new Watched(cluster, clerk)
    await cluster.time.run(20)
    await w.deliver(50)
    expect(w.synced).toEqual([50])
    await clerk.close()
  })

  test('a watch delivers nothing until the index of a pending write is known', async () => {
    const { cluster, clerk, w } = await watched()
    const earlier = clerk.submit(bytesOf('x'))
    await cluster.time.run(100)
    await earlier
    const later = new Watched(cluster, clerk)
    await cluster.time.run(20)
    cluster.stuck = true
    const reply = clerk.submit(bytesOf('y'))
    await cluster.time.run(20)
    await later.deliver(3)
    expect(later.synced).toEqual([])
    cluster.stuck = false
    cluster.commitAll()
    await cluster.time.run(20)
    expect(textOf(await reply)).toBe('3:y')
    expect(later.synced).toEqual([3])
    expect(w.synced).toEqual([])
    await clerk.close()
  })

  test('a watch asks another replica if the first is silent', async () => {
    const { cluster, clerk, w } = await watched()
    const first = w.at
    await cluster.time.run(2_000)
    expect(w.at).not.toBe(first)
    expect(w.unwatched).toBe(1)
    await w.deliver(7)
    await cluster.time.run(5_000)
    expect(w.asked.length).toBe(2)
    expect(w.synced).toEqual([7])
    await clerk.close()
  })
})
