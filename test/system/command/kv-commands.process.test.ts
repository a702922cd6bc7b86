// coppice txn, kv ls with its pages, kv count, as a user runs them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand, type RunOptions } from '../../kit/command.mjs'

let cluster: Cluster
const dir = mkdtempSync(join(tmpdir(), 'coppice-kv-'))

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  const db = await cluster.connect()
  await Promise.all(Array.from({ length: 12 }, (_, i) => db.kv.put(`list/${String(i).padStart(2, '0')}`, `v${i}`)))
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

const coppice = (args: readonly string[], options?: RunOptions): Promise<Ran> =>
  runCommand(['--config', cluster.addresses.join(','), ...args], options)

test('ls pages through the keys in both directions', async () => {
  const listed: string[] = []
  let next: string[] = []
  for (let more = true; more;) {
    const { code, out } = await coppice(['kv', 'ls', 'list/', '--limit', '5', ...next, '-o', 'json'])
    expect(code).toBe(0)
    const page = JSON.parse(out) as { keys: { key: string }[]; more: boolean; next?: { after: string } }
    listed.push(...page.keys.map(({ key }) => key))
    more = page.more
    next = more ? ['--after', page.next!.after] : []
  }
  expect(listed).toEqual(Array.from({ length: 12 }, (_, i) => `list/${String(i).padStart(2, '0')}`))
  const last = await coppice(['kv', 'ls', 'list/', '--reverse', '--limit', '2', '--long'])
  expect(last.out).toMatch(/^ +\d+ +3 list\/11\n +\d+ +3 list\/10\n$/)
  expect(last.err).toContain('more keys follow; for the next page, add --end list/10')
  const span = await coppice(['kv', 'ls', '--start', 'list/03', '--end', 'list/05'])
  expect(span).toMatchObject({ code: 0, out: 'list/03\nlist/04\n', err: '' })
  const through = await coppice(['kv', 'ls', '--start', 'list/03', '--through', 'list/05'])
  expect(through.out).toBe('list/03\nlist/04\nlist/05\n')
  expect((await coppice(['kv', 'count', 'list/', '--after', 'list/09', '-o', 'json'])).out).toBe('{"count":2}\n')
})

test('ls --folders lists each folder once, and du sums it as its quota does', async () => {
  const db = await cluster.connect()
  await db.kv.putMany(['a', 'a/1', 'a/2/x', 'b/1'].map((key) => ({ key: `tree/${key}`, value: 'x'.repeat(1_000) })))
  const ls = (...flags: string[]) => coppice(['kv', 'ls', 'tree/', '--folders', ...flags])
  expect(await ls('--limit', '2')).toMatchObject({
    out: 'tree/a\ntree/a/\n',
    err: expect.stringContaining('--after tree/a/'),
  })
  expect(await ls('--limit', '1', '--after', 'tree/a/')).toMatchObject({ code: 0, out: 'tree/b/\n', err: '' })

  await db.quotas.set('tree/a/', '1MiB')
  const [{ used } = { used: 0 }] = await db.quotas.list()
  expect(JSON.parse((await coppice(['kv', 'du', 'tree/', '-o', 'json'])).out)).toEqual({
    folders: [
      { prefix: 'tree/a/', keys: 2, bytes: used, quota: 2 ** 20 },
      { prefix: 'tree/b/', keys: 1, bytes: 1_108, quota: null },
    ],
    total: { prefix: 'tree/', keys: 4, bytes: used + 1_108 + 1_106, quota: null },
  })
  expect((await coppice(['kv', 'du', 'tree/'])).out).toMatch(
    /2 +2\.2 KiB +1\.0 MiB +tree\/a\/\n.*\n +4 +4\.3 KiB +- +total\n$/,
  )
})

test('put --if-absent exits with 4 for an existing key, and get reports the ttl in JSON', async () => {
  const put = ['kv', 'put', 'once/1', 'mine', '--if-absent', '--ttl', '1h']
  expect((await coppice(put)).code).toBe(0)
  expect(await coppice(put)).toMatchObject({ code: 4, err: expect.stringContaining('the key has version') as string })
  const got = JSON.parse((await coppice(['kv', 'get', 'once/1', '-o', 'json'])).out) as { ttlMs: number }
  expect(got.ttlMs).toBeGreaterThan(0)
  expect(got.ttlMs).toBeLessThanOrEqual(3_600_000)
})

test('incr adds once, keeps the ttl, and refuses a value that is not a number', async () => {
  expect(await coppice(['kv', 'incr', 'visits', '--ttl', '1h'])).toMatchObject({ code: 0, out: '1\n' })
  expect(await coppice(['kv', 'incr', 'visits', '--', '-3'])).toMatchObject({ code: 0, out: '-2\n' })
  expect((await coppice(['kv', 'put', 'visits', 'many', '--ttl', 'keep'])).code).toBe(0)
  expect((await coppice(['kv', 'get', 'visits', '-o', 'json'])).out).toContain('"ttlMs":')
  expect((await coppice(['kv', 'incr', 'visits'])).err).toContain('not an integer')
  expect((await coppice(['kv', 'incr', 'visits', 'x'])).code).toBe(2)
})

test('txn reads a file or stdin, and its exit code says whether the conditions held', async () => {
  const file = join(dir, 'order.json')
  const order = `{
    "if":   [{ "key": "order/1", "exists": false }],
    "then": [{ "put": "order/1", "value": "7" }, { "get": "list/03" }],
    "else": [{ "get": "order/1" }]
  }`
  writeFileSync(file, order)
  const done = await coppice(['txn', file, '-o', 'json'])
  expect(done.code).toBe(0)
  expect(JSON.parse(done.out)).toMatchObject({
    ok: true,
    results: [
      { put: 'order/1', existed: false },
      { get: 'list/03', value: 'v3' },
    ],
  })
  const again = await coppice(['txn', '-'], { stdin: order })
  expect(again.code).toBe(4)
  expect(again.out).toMatch(/^get order\/1: "7" \(version \d+\)\n$/)
  expect(again.err).toContain('order/1 is not as expected')
  const wrong = await coppice(['txn', '-'], { stdin: '{"then":[{"put":"a"}]}' })
  expect(wrong.code).toBe(2)
  expect(wrong.err).toContain('then[0]')
  const twice = await coppice(['txn', '-'], { stdin: '{"then":[{"delete":"a"},{"put":"a","value":""}]}' })
  // The last step counts.
  expect(twice.code).toBe(0)
  expect(await coppice(['kv', 'get', 'a'])).toMatchObject({ code: 0, out: '' })
})

test('a txn with an idempotency key and a ttl is applied once, and its key expires', async () => {
  const order = `{
    "idempotencyKey": "payment-2",
    "then": [{ "put": "order/2", "value": "paid" }, { "put": "code/2", "value": "4711", "ttl": "50ms" }]
  }`
  const run = async (stdin: string): Promise<Ran> => coppice(['txn', '-', '-o', 'json'], { stdin })
  const first = await run(order)
  expect(first.code).toBe(0)
  const watched = await cluster.connect()
  for await (const event of watched.kv.watch('code/2', { exact: true, from: JSON.parse(first.out).version })) {
    if (event.type === 'expire') break
  }
  await watched.kv.put('order/2', 'shipped')
  const again = await run(order)
  expect([again.code, again.out]).toEqual([0, first.out])
  expect(await watched.kv.getMany(['order/2', 'code/2'])).toEqual(['shipped', undefined])
  const other = await run('{"idempotencyKey":"payment-2","then":[{"delete":"order/2"}]}')
  expect(other.code).not.toBe(0)
  expect(other.err).toContain('idempotency key was used for another operation')
  const ended = await run('{"then":[{"put":"worker","value":"","session":1}]}')
  expect(ended.code).not.toBe(0)
  expect(ended.err).toContain('session 1 has ended')
})

test('undo prints its plan, restores a deleted prefix, and changes nothing when it is repeated', async () => {
  const db = await cluster.connect()
  const put = (key: string, value: string) => db.kv.put(`undo/${key}`, value)
  await Promise.all(['a', 'b', 'c'].map((key) => put(key, '1')))
  const { version } = await put('d', '1')
  await db.kv.put('undo/ttl', '1', { ttl: '1h' })
  const before = (await db.kv.getEntry('undo/ttl'))!.version
  const deleted = await coppice(['kv', 'del', '--prefix', 'undo/'])
  expect(deleted).toMatchObject({ code: 0, out: expect.stringContaining('deleted 5 keys') })
  expect(deleted.err).toContain(`coppice kv undo --prefix undo/ --to `)
  await put('new', '2')
  await put('a', 'other')
  const undo = ['kv', 'undo', '--prefix', 'undo/', '--to', String(before)]
  const plan = await coppice([...undo, '--dry-run'])
  expect(plan).toMatchObject({ code: 0, out: expect.stringContaining('restore 4, revert 1, delete 1') })
  expect(plan.err).toBe('')
  const tooEarly = await coppice(['kv', 'undo', '--prefix', 'undo/', '--to', '10d', '--dry-run'])
  expect(tooEarly).toMatchObject({ code: 2, err: expect.stringContaining('--to is before the first write') })
  expect((await coppice(undo)).code).toBe(2)
  expect((await coppice(['kv', 'diff', 'undo/', '--from', String(before)])).out).toContain('~ undo/a "1" → "other"')
  expect(await coppice([...undo, '--yes'])).toMatchObject({ code: 0, out: expect.stringContaining('reverted 6 keys') })
  const entries = []
  for await (const { key, value } of db.kv.range({ prefix: 'undo/' })) entries.push(`${key} ${value}`)
  expect(entries).toEqual(['undo/a 1', 'undo/b 1', 'undo/c 1', 'undo/d 1', 'undo/ttl 1'])
  expect((await coppice([...undo, '--yes', '-o', 'json'])).out).toContain('"restore":0,"change":0,"delete":0')
  const history = await coppice(['kv', 'history', 'undo/d', '-o', 'json'])
  const { versions } = JSON.parse(history.out) as { versions: { version: number; value: string | null }[] }
  expect(versions.map(({ value }) => value)).toEqual(['1', null, '1'])
  expect(versions.at(-1)!.version).toBe(version)
  expect(await coppice(['kv', 'get', 'undo/a', '--at', String(version)])).toMatchObject({ code: 0, out: '1' })
  expect((await coppice(['kv', 'get', 'undo/a', '--at', '99999999'])).err).toContain(
    'cannot read the store at index 99999999: the newest entry',
  )
})
