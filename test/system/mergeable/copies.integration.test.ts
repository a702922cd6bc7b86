// Working copies on real servers: a thousand of them, whose processes die at any step, while one
// primary after the other crashes.
import { counter, latest, option, queue, record, set } from '@coppice/mergeable'
import { startEmbedded } from '@coppice/embedded'
import { expect, test } from 'vitest'
import { Device } from '../../mergeable/support/device.ts'
import { seeded } from '../../kit/random.mjs'

const TYPE = record({ n: counter(), seen: set(), line: queue() })
const COPIES = 1_000
const AT_ONCE = 50
const KEYS = 20

test('no edit of a thousand copies is lost or merged twice while copies and primaries crash', async () => {
  const cluster = await startEmbedded()
  const db = await cluster.connect({ timeout: '60s' })
  const random = seeded(7)
  const devices = Array.from({ length: COPIES }, () => new Device(db))
  const open = async (i: number, steps?: number) => (await devices[i]!.open({}, steps)).open(`list/${i % KEYS}`, TYPE)
  const kept = new Set<string>()

  /** Two edits and a sync, by a process that ends behind so many writes and calls. */
  const live = async (i: number, steps: number): Promise<void> => {
    const copy = await open(i, steps)
    const work = async (): Promise<void> => {
      for (const name of [`${i}/a`, `${i}/b`]) {
        copy.edit((t) => {
          t.n.add(1)
          t.seen.add(name)
          t.line.push(name)
        })
        await copy.saved()
        kept.add(name)
      }
      await copy.sync()
    }
    await Promise.race([work(), devices[i]!.life.ended])
  }
  /** All copies in turn, some at once; a primary crashes under every fifth group of them. */
  const inGroups = async (each: (i: number) => Promise<unknown>): Promise<void> => {
    for (let from = 0; from < COPIES; from += AT_ONCE) {
      const group = Promise.all(Array.from({ length: AT_ONCE }, (_, i) => each(from + i)))
      if (from % (5 * AT_ONCE) === 0) {
        const { primary } = await cluster.status()
        await cluster.crash(primary)
        await group
        await cluster.restart(primary)
      }
      await group
    }
  }
  await inGroups((i) => live(i, 1 + Math.floor(random() * 6)))
  await inGroups(async (i) => expect(await (await open(i)).sync()).toHaveProperty('merged'))

  const found: string[] = []
  for (let key = 0; key < KEYS; key++) {
    const { value } = (await db.kv.getMergeable(`list/${key}`))!
    const { n, seen, line } = TYPE.view(TYPE.fromJson(JSON.parse(value)))
    expect([n, seen.length]).toEqual([line.length, line.length])
    for (const name of line)
      if (String(name).endsWith('/b'))
        expect(line.indexOf(name)).toBeGreaterThan(line.indexOf(String(name).replace('b', 'a')))
    found.push(...(line as string[]))
  }
  expect(found.sort()).toEqual([...kept].sort())
  await db.close()
  await cluster.close()
}, 300_000)

test('live yields the changes of others and a deletion, through a crash', async () => {
  const cluster = await startEmbedded()
  const [mine, theirs] = [await cluster.connect(), await cluster.connect()]
  const SEAT = option(latest())
  const [copy, other] = [
    await (await new Device(mine).open()).open('seat', SEAT),
    await (await new Device(theirs).open()).open('seat', SEAT),
  ]
  const end = new AbortController()
  const views = copy.live({ signal: end.signal })
  const next = async () => (await views.next()).value
  expect(await next()).toBeNull()
  const sell = async (buyer: string): Promise<void> => {
    other.edit((seat) => seat.some.set(buyer))
    expect(await other.sync()).toEqual({ merged: buyer })
  }
  const first = next()
  await sell('ada')
  expect(await first).toBe('ada')
  await cluster.crash((await cluster.status()).primary)
  await sell('bob')
  expect(await next()).toBe('bob')
  await theirs.kv.delete('seat')
  expect(await next()).toBeNull()
  end.abort()
  expect((await views.next()).done).toBe(true)
  await Promise.all([mine.close(), theirs.close()])
  await cluster.close()
})
