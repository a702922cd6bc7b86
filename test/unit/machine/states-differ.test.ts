// In production members compare what their machines have done: the first command that differs is named.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine } from '@coppice/machine'
import { DEED_BLOCK, MAX_DEED_BLOCKS } from '@coppice/protocol'
import fc from '../seeded-fast-check.js'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '@coppice/simulate'
import { RecentEntryHashes } from '../../../packages/machine/src/core/entry-hashes.js'
import { hosted } from './hosted.js'
import { seats } from './seats.js'

interface Prices {
  all: string[]
  lucky: number
}

// What differs from replica to replica: here each one that runs the command counts on.
let runs = 0

const prices = defineMachine({
  name: 'prices',
  version: 1,
  initial: (): Prices => ({ all: [], lucky: 0 }),
  commands: {
    add: command(z.string(), (s: Prices, price, context) => {
      s.all.push(price)
      if (s.all.length % 7 === 0) s.all.sort()
      if (s.all.length > 50) s.all.shift()
      context.publish('price', price)
      context.emit('print', { price })
    }),
    refuse: command((s: Prices) => {
      s.all = []
      throw new Error('no')
    }),
    draw: command((s: Prices) => {
      s.lucky = ++runs
    }),
  },
})
/** As a server hosts it. */
const inProduction = Object.assign((...args: Parameters<typeof prices>) => prices(...args), { calls: true })

test('members report nothing until a command diverges, and then name that command', async () => {
  const differences: Record<string, unknown>[] = []
  let onReported = (): void => undefined
  const cluster = await startEmbedded({
    machine: inProduction,
    onLog: ({ text, fields, server }) => {
      if (text !== 'statesDiffer') return
      differences.push({ server, ...fields })
      onReported()
    },
  })
  const reported = new Promise<void>((resolve) => (onReported = resolve))
  const db = await cluster.connect({ timeout: '60s' })
  const calls = db.machine(prices)
  const work = async (times: number) => {
    for (let i = 0; i < times; i++) {
      await calls.add(`${i % 13}`)
      await calls.refuse().catch(() => undefined)
    }
  }
  await work(100)
  await calls.draw()
  await work(10)
  await reported
  // All that was done before has been compared with it.
  for (const { server, id, command } of differences) {
    expect(command).toBe('draw')
    expect(id).not.toBe(server)
  }
  const { servers } = await cluster.status()
  expect(JSON.stringify(servers)).toContain('first by the command draw at index')
  await cluster.close()
})

test('stateThatDiffers_isToldOfAMemberThatCameBack_andByNobodyWhoLeadsNoMore', async () => {
  const cluster = await startEmbedded({ machine: inProduction })
  const [first, second, third] = (await cluster.status()).members
  const noteOf = async (id: string): Promise<string> =>
    (await cluster.status()).servers.find((server) => server.id === id)?.said?.note ?? 'no answer'
  const calls = (await cluster.connect({ timeout: '60s' })).machine(prices)
  await calls.draw()
  await expect.poll(() => noteOf(first!)).toContain(`that of ${third}, first by the command draw`)
  // What differed is compared no more.
  await Promise.all(Array.from({ length: DEED_BLOCK * MAX_DEED_BLOCKS }, () => calls.add('1')))
  await cluster.reconfigure([first!, second!])
  await expect.poll(() => noteOf(first!)).not.toContain(`that of ${third}`)
  await cluster.reconfigure([first!, second!, third!])
  await expect.poll(() => noteOf(first!)).toContain(`that of ${third}, first by the command draw`)
  await cluster.handover(second!)
  await expect.poll(() => noteOf(first!)).toBe('')
  await cluster.close()
})

// Without what is there for development alone.
const seatsInProduction = Object.assign((...args: Parameters<typeof seats>) => seats(...args), {
  calls: seats.calls,
  inWords: seats.inWords,
})

test('members_thatCrashAndLearnTheState_accuseNobody', async () => {
  const { calls } = await simulate(seatsInProduction, {
    seeds: 3,
    workload: async (calls, { client }) => {
      await calls.hold({ who: client })
      await calls.release({ who: client })
    },
  })
  expect(calls).toBeGreaterThan(100)
})

/** What two replicas know of what they have done, of which one begins with the state of the other. */
const whatBothKnowIsTheSame = fc.property(fc.nat(20), fc.nat(20), fc.nat(40), (before, after, from) => {
  const one = hosted(prices)
  const work = (replica: ReturnType<typeof hosted>, times: number): void => {
    for (let i = 0; i < times; i++) replica.do('add', `${i}`)
  }
  work(one, before)
  const two = hosted(prices, { from: one.capture(), index: one.index })
  for (const each of [one, two]) work(each, after)
  const [known, other] = [one, two].map(({ entryHashes }) =>
    entryHashes.hashesOf(Math.min(from, one.index), one.index + 1),
  )
  if (known !== undefined && other !== undefined) expect(other).toEqual(known)
})

test('entryHashes_ofAReplicaThatBeganWithASnapshot_areThoseThatItHasSeen', () => {
  fc.assert(whatBothKnowIsTheSame)
  const { note } = RecentEntryHashes.prototype
  const begun = new WeakSet<RecentEntryHashes>()
  RecentEntryHashes.prototype.note = function (...entry) {
    // As if it had seen the log from its first entry on.
    if (!begun.has(this)) note.call(this, 1, '', 0)
    begun.add(this)
    note.call(this, ...entry)
  }
  try {
    expect(fc.check(whatBothKnowIsTheSame).failed).toBe(true)
  } finally {
    RecentEntryHashes.prototype.note = note
  }
})
