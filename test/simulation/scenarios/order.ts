// Directed scenarios about the order of streams and of writes (rules O1 to O4).
import { BULK_OPERATION_BYTES } from '@coppice/protocol'
import { Db, encodeCondPut, type Kv } from '@coppice/vkv/core'
import { FLAG_PATTERN, MAX_PARSED_BYTES, OP_INCREMENT } from '@coppice/vkv/internal'
import { type Begun, check, checkOrder, outcomeOf } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, type Scripted, scripted } from '../kit/script.ts'

const FRAMED = { fragmentBytes: 200 }
/** A value whose fragments fill the connection's send window several times. */
const LARGE = 'x'.repeat(100 * FRAMED.fragmentBytes)

export const ORDER_SCENARIOS: readonly Scenario[] = [
  // Small messages follow a large one in a watch, in a session's requests, and in its replies.
  scripted(
    'small-messages-follow-a-large-one',
    async (s) => {
      s.w.watches.watch('o', false)
      const client = s.client('writer')
      const { kv } = dbOf(s, client)
      await kv.put('o', 'first')
      await s.sleep(100)
      for (const begin of [() => kv.put('o', LARGE), () => kv.put('o', 'absent', { ifAbsent: true })]) {
        const writes: Promise<unknown>[] = [begin()]
        for (let i = 0; i < 60; i++) {
          await client.host.sleep(0.5)
          writes.push(kv.put('other', 'small'))
        }
        await Promise.all(writes)
      }
    },
    FRAMED,
  ),
  scripted(
    'writes-of-several-kinds-and-sizes',
    async (s) => {
      const { kv } = dbOf(s, s.client('writer'))
      await kv.put('o', 'first')
      await allInOrder([
        ['a large put', kv.put('o', 'x'.repeat(BULK_OPERATION_BYTES))],
        ['a put', kv.put('o', 'small')],
        ['deleteMany', kv.deleteMany(['o'])],
        ['a put', kv.put('o', 'last')],
      ])
    },
    { fragmentBytes: 8_192 },
  ),
  scripted('write-follows-a-blocked-one', async (s) => {
    const { kv } = await writerOfCachedKey(s)
    await allInOrder([
      ['a blocked put', kv.put('o', 'new')],
      ['a put of another key', kv.put('other', 'new')],
    ])
  }),
  // A write arrives when a cache's lease request for the same key is in the log, but has not been applied yet.
  scripted('write-follows-a-lease-request', async (s) => {
    const db = dbOf(s, s.client('writer'))
    const cache = db.cached()
    await cache.get('opens the holder')
    await s.sleep(20)
    const read = cache.get('o')
    // The cache submits its request a few microtasks later, still within this turn.
    for (let i = 0; i < 10; i++) await Promise.resolve()
    await allInOrder([
      ['a blocked put', db.kv.put('o', 'new')],
      ['a put of another key', db.kv.put('other', 'new')],
    ])
    await read
  }),
  // A write is blocked by a cache's lease, and its log entry is committed, but the reply "blocked" is lost in a
  // failover. The next primary has no record that the client's later writes must wait for the blocked one.
  scripted(
    'primary-dies-after-a-blocked-write',
    async (s) => {
      const { kv, id } = await writerOfCachedKey(s)
      const primary = s.members[0]!
      s.c.network.block(primary.id, id)
      const ordered = allInOrder([
        ['a blocked put', kv.put('o', 'new')],
        ['a put of another key', kv.put('other', 'new')],
      ])
      await s.sleep(50)
      s.crash(primary)
      await ordered
    },
    { healMs: 10_000 },
  ),
  // These are operations of an old log, whose conditions omit a generated id. Each depends on the one before it.
  scripted(
    'write-follows-a-condition-without-its-default',
    async (s) => {
      const writer = s.client('writer')
      const { kv } = dbOf(s, writer)
      const bytes = (text: string): Uint8Array => s.c.text.encode(text)
      const job = (n: number): string => JSON.stringify({ n, id: `id-${n}` })
      const step = (n: number) => {
        const operation = encodeCondPut(bytes('o'), bytes(`{"n":${n}\0,"id":\0}`), bytes(job(n + 1)))
        operation[1]! |= FLAG_PATTERN
        return writer.clerk.submit(operation)
      }
      await kv.put('o', job(0))
      // The group must first switch its version.
      while ((await step(0).catch(outcomeOf)) === 'not-applied') await writer.host.sleep(50)
      const steps = Promise.all([1, 2, 1].map(step))
      await s.sleep(1)
      s.crash(s.members[0]!)
      await steps
      const value = await kv.get('o')
      check(value === job(3), 'I14', () => `three conditions in a row have left the value ${value}`)
    },
    // A plan with `sliceWork` can switch versions.
    { healMs: 10_000, sliceWork: 100_000 },
  ),
  // The fields of the compared values are in another order than the stored ones. The primary crashes meanwhile.
  chainsOfConditions('write-follows-a-condition-that-the-client-evaluates', (kv) =>
    kv.typed({ parse: Object }, { exact: true }),
  ),
  chainsOfConditions('write-follows-a-condition-on-json', (kv) => kv.json()),
  // The stored value is too large for the store to compare, so the client must repeat the write.
  scripted(
    'write-follows-a-condition-without-a-verdict',
    async (s) => {
      const { kv } = dbOf(s, s.client('writer'))
      const jobs = kv.json<object>()
      await jobs.condPut('o', {}, {})
      const swapped = async () => {
        const result = await jobs.condPut('o', { n: 0 }, { n: 1 })
        check(result.ok, 'I14', () => 'a later put has overtaken the condition')
        return result as { readonly version: number }
      }
      await allInOrder([
        ['a large put', kv.put('o', `{"n":0}${' '.repeat(MAX_PARSED_BYTES)}`)],
        ['a condition', swapped()],
        ['a put', jobs.put('o', { n: 2 })],
      ])
    },
    { healMs: 10_000, sliceWork: 100_000 },
  ),
  // For a while, the primary's machine lacks an operation that its next version has, as it lacks a new custom merge type
  // until the group has switched.
  scripted(
    'write-follows-an-unsupported-one',
    async (s) => {
      const machine = s.members[0]!.machine!
      const isNew = (buffer: Uint8Array, start: number): boolean => buffer[start] === OP_INCREMENT
      const validate = machine.validateOperation!.bind(machine)
      let hasSwitched = false
      machine.needsNewer = isNew
      machine.validateOperation = (buffer, start, end) =>
        !hasSwitched && isNew(buffer, start) ? 'the next version has this operation' : validate(buffer, start, end)
      const { kv } = dbOf(s, s.client('writer'))
      const writes = allInOrder([
        ['a put', kv.put('o', '1')],
        ['an increment', kv.increment('o')],
        ['a put', kv.put('o', '5')],
      ])
      await Promise.all([writes, s.sleep(300).then(() => (hasSwitched = true))])
    },
    { orderedWrites: true },
  ),
]

function chainsOfConditions(name: string, viewOf: (kv: Kv) => Kv<string, object>): Scenario {
  return scripted(
    name,
    async (s) => {
      const { kv } = dbOf(s, s.client('writer'))
      const jobs = viewOf(kv)
      const step = async (key: string, n: number) => {
        const txn = jobs
          .txn()
          .if(key, { value: { n, key } })
          .put(key, { key, n: n + 1 })
        const result = await txn.else((t) => t.delete(key)).commit({ idempotencyKey: `${key} ${n}` })
        check(result.ok, 'I14', () => `the condition ${n} on ${key} has not seen the write before it`)
        return result
      }
      const writes = allInOrder(
        ['o', 'other'].flatMap((key): Begun[] => [
          ['a put', jobs.put(key, { key, n: 0 })],
          ['a condition', step(key, 0)],
          ['a second condition', step(key, 1)],
          ['a put of another key', kv.put('done', key)],
        ]),
      )
      await Promise.all([writes, s.sleep(30).then(() => s.crash(s.members[0]!))])
    },
    { healMs: 10_000, sliceWork: 100_000 },
  )
}

function dbOf(s: Script, { clerk }: Scripted): Db {
  return new Db(clerk, { text: s.c.text })
}

async function allInOrder(writes: readonly Begun[]): Promise<void> {
  check((await checkOrder(writes)) === writes.length, 'I10', () => 'a write of the scenario has failed')
}

/** Creates a registered client, and another client that has the key `o` in its cache. */
async function writerOfCachedKey(s: Script): Promise<{ readonly kv: Db['kv']; readonly id: string }> {
  const writer = s.client('writer')
  const { kv } = dbOf(s, writer)
  await kv.put('o', 'old')
  await dbOf(s, s.client('reader')).cached({ lease: 1_000 }).get('o')
  return { kv, id: writer.host.id }
}
