// kv export and kv import between two stores: nothing is lost, and what cannot be copied fails the command.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { counter, ruleFor } from '@coppice/mergeable'
import type { MakeMachine } from '@coppice/replica/server'
import { connect, type Db } from '@coppice/vkv'
import { KvMachine } from '@coppice/vkv/core'
import { purgeHistory, recordsAt, recordsUnder } from '@coppice/vkv/internal'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { prepareExport } from '../../../packages/cli/src/kv/export.ts'
import { recordsIn } from '../../../packages/cli/src/kv/key-lines.ts'
import { runCommand } from '../../kit/command.mjs'
import { rounds } from '../../kit/index.mjs'
import fc from '../../kit/seeded-fast-check.ts'
import { runInProcess } from '../support/in-process.ts'

const HOUR_MS = 3_600_000
const ONLY_A = '{"coppiceExport":"begin"}\n{"key":"a","value":"1"}\n{"coppiceExport":"end","keys":1}\n'
const BUDGET = ruleFor(counter(), 'budget', ({ value }) => (value > 100 ? 'over budget' : undefined))
const dir = mkdtempSync(join(tmpdir(), 'coppice-transfers-'))
const [source, target] = await Promise.all([startStore(), startStore()])
type Store = typeof source

async function startStore(machine?: MakeMachine) {
  const cluster = await startEmbedded({ listen: true, machine })
  const kv = (...args: string[]) => runInProcess(['--config', cluster.url, 'kv', ...args])
  return { cluster, db: await (machine === undefined ? cluster.connect() : connect(cluster.url)), kv }
}

const clear = () => Promise.all([source, target].map(({ db }) => db.kv.deleteRange({ prefix: '' })))
beforeEach(async () => void (await clear()))
afterAll(async () => {
  await Promise.all([source.cluster.close(), target.cluster.close()])
  rmSync(dir, { recursive: true, force: true })
})

let names = 0
const newPath = (ending = ''): string => join(dir, `${names++}${ending}`)

function fileWith(content: string | Uint8Array): string {
  const path = newPath('.jsonl')
  writeFileSync(path, content)
  return path
}

async function textsOf({ db }: Store): Promise<Record<string, string>> {
  const texts: Record<string, string> = {}
  for await (const { key, value } of db.kv.range()) texts[key] = value
  return texts
}

function mergeInto(db: Db, key: Uint8Array | string, type: string, value: unknown, typeVersion = 1) {
  const incoming = { value: JSON.stringify(value) }
  return db.kv.bytes.merge([{ key, type, typeVersion, lca: { version: 0 }, incoming }])
}

/** Reads a store with calls that an export does not use. A ttl is rounded up to hours. */
async function contentOf({ db }: Store): Promise<object[]> {
  const content: object[] = []
  for await (const { key, value, ttlMs } of db.kv.bytes.range()) {
    const stored = await db.kv.bytes.getMergeable(key).catch((error: { code: string }) => error.code)
    const type = typeof stored === 'object' ? [stored.type, stored.typeVersion] : stored
    const [keyHex, valueHex] = [key, value].map((bytes) => Buffer.from(bytes).toString('hex'))
    content.push({ keyHex, valueHex, hours: ttlMs && Math.ceil(ttlMs / HOUR_MS), type })
  }
  return content
}

const anyBytes = fc.oneof(
  fc.uint8Array({ maxLength: 12 }),
  fc.string({ unit: 'binary', maxLength: 6 }).map((text) => Buffer.from(text)),
  fc
    .array(fc.constantFrom('a', '/', '..', '\n', '\r', '\\', '"', '\ufeff', '\u2028', '\0', '['), { maxLength: 4 })
    .map((parts) => Buffer.from(parts.join(''))),
)
const anyKey = fc.record({
  key: anyBytes.filter((key) => key.length > 0),
  state: fc.oneof(
    fc.record({ value: anyBytes, hours: fc.option(fc.integer({ min: 1, max: 9_999 }), { nil: undefined, freq: 2 }) }),
    fc.record({ type: fc.constant('counter'), json: fc.integer({ min: -2, max: 2 }), typeVersion: fc.nat(3) }),
    fc.record({ type: fc.constant('text'), json: fc.string({ unit: 'grapheme' }), typeVersion: fc.constant(1) }),
  ),
})
const anyStore = fc.uniqueArray(anyKey, { minLength: 1, maxLength: 20, selector: ({ key }) => key.join() })

test('an export and an import give an equal store, also from a backup', { timeout: 300_000 }, async () => {
  const property = fc.property(anyStore, fc.boolean(), async (keys, isFromBackup) => {
    await clear()
    for (const { key, state } of keys) {
      if ('value' in state)
        await source.db.kv.bytes.put(key, state.value, { ttl: state.hours && state.hours * HOUR_MS })
      else
        expect(await mergeInto(source.db, key, state.type, state.json, state.typeVersion)).toMatchObject([{ ok: true }])
    }
    const file = newPath('.jsonl')
    const from = isFromBackup ? ['--from-backup', await backupOf(source)] : []
    expect(await source.kv('export', file, ...from)).toMatchObject({ code: 0, err: '' })
    expect(readFileSync(file, 'utf8').split('\n')).toHaveLength(keys.length + 3)
    const expected = await contentOf(source)
    // The second import finds every key.
    for (const round of [1, 2]) {
      expect(await target.kv('import', file), `import ${round}`).toMatchObject({ code: 0, err: '' })
      expect(await contentOf(target)).toEqual(expected)
    }
  })
  await fc.assert(property, { numRuns: rounds(15, 300) })
})

async function backupOf({ db }: Store): Promise<string> {
  const { address } = db.clerk.configuration!.servers[0]!
  return fileWith(new Uint8Array(await (await fetch(`http://${address}/backup`)).arrayBuffer()))
}

test('the command backs up replicas that cannot host additional groups', { timeout: 300_000 }, async () => {
  await source.db.kv.put('a', '1')
  const file = newPath('.backup')
  expect(await runCommand(['--config', source.cluster.url, 'backup', file])).toMatchObject({ code: 0, err: '' })
  expect(await source.kv('export', '-', '--from-backup', file)).toMatchObject({ out: ONLY_A })
})

test('an export shows one index, whatever is written between its pages', async () => {
  const keys = Array.from({ length: 3_500 }, (_, i) => `k/${String(i).padStart(4, '0')}`)
  await source.db.kv.putMany(keys.map((key) => ({ key, value: 'old' })))
  const seen: string[] = []
  for await (const page of recordsUnder(source.db, Buffer.from('k/'))) {
    seen.push(...page.map(({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value)}`))
    await source.db.kv.txn().put('k/3499', 'new').put('k/9999', 'new').delete('k/3498').commit()
  }
  expect(seen).toEqual(keys.map((key) => `${key}=old`))
})

test('an export needs no history from before its start', async () => {
  await source.db.kv.put('a', '1')
  await source.db.kv.put('b', '2')
  await purgeHistory(source.db)
  expect(await source.kv('export', '-', '--prefix', 'a')).toMatchObject({ code: 0, out: ONLY_A })
})

test('an export lists the queues under its prefix as left out', async () => {
  const queue = source.db.queue('orders/unpaid')
  await source.db.kv.txn().put('orders/7', 'placed').enqueue(queue, 7, { id: '7' }).commit()
  onTestFinished(async () => void (await queue.cancel('7')))
  for (const from of [[], ['--from-backup', await backupOf(source)]]) {
    for (const path of [newPath('.jsonl'), newPath()]) {
      const { code, out } = await source.kv('export', path, '--prefix', 'orders/', '-o', 'json', ...from)
      expect([code, JSON.parse(out).leftOut]).toEqual([8, [{ path: 'orders/unpaid', reason: expect.any(String) }]])
    }
    expect(await source.kv('export', '-', '--prefix', 'orders/7', ...from)).toMatchObject({ code: 0 })
  }
})

test('a large value comes back from the store and from a backup', async () => {
  const value = Buffer.alloc(3 * 1024 * 1024, 0xfe)
  await source.db.kv.bytes.put('large', value)
  for (const from of [[], ['--from-backup', await backupOf(source)]]) {
    await target.db.kv.delete('large')
    const { out } = await source.kv('export', '-', ...from)
    expect(await target.kv('import', fileWith(out))).toMatchObject({ code: 0 })
    expect(value.equals((await target.db.kv.bytes.get('large'))!)).toBe(true)
  }
})

test('an import replaces keys and mergeable values, unless --if-absent is given', async () => {
  await target.db.kv.put('a', 'newer')
  await mergeInto(target.db, 'n', 'counter', 9)
  const file = fileWith('{"key":"a","value":"1"}\n{"key":"b","value":"2"}\n{"key":"n","value":"5","type":"counter"}\n')
  expect(await target.kv('import', file, '--if-absent')).toMatchObject({ code: 0 })
  expect(await textsOf(target)).toEqual({ a: 'newer', b: '2', n: '9' })
  expect(await target.kv('import', file)).toMatchObject({ code: 0 })
  expect(await textsOf(target)).toEqual({ a: '1', b: '2', n: '5' })
})

test('--prefix selects the keys of a file', async () => {
  const file = fileWith('{"key":"a/1","value":"1"}\n{"key":"b/1","value":"2"}\n')
  expect(await target.kv('import', file, '--prefix', 'c/')).toMatchObject({ code: 3 })
  expect(await target.kv('import', file, '--prefix', 'a/')).toMatchObject({ code: 0 })
  expect(await textsOf(target)).toEqual({ 'a/1': '1' })
})

test('the key of a session does not become permanent', async () => {
  const session = await source.db.session()
  await source.db.kv.put('worker', 'alive', { session })
  const { out } = await source.kv('export', '-')
  await session.close()
  expect(await target.kv('import', fileWith(out))).toMatchObject({ code: 8, err: expect.stringContaining('worker') })
  expect(await textsOf(target)).toEqual({})
})

const GOOD = '{"key":"good","value":"ö"}'

test.each([
  ['a mark, Windows line ends and empty lines', Buffer.from(`\ufeff\r\n${GOOD}\r\n\r\n`)],
  ['UTF-16', Buffer.from(`\ufeff${GOOD}\r\n`, 'utf16le')],
  ['no last line end', Buffer.from(GOOD)],
  ["consul's form", Buffer.from('[\n\t{\n\t\t"key": "good",\n\t\t"flags": 0,\n\t\t"value": "w7Y="\n\t}\n]\n')],
])('a file with %s is imported', async (_, content) => {
  expect(await target.kv('import', fileWith(content))).toMatchObject({ code: 0 })
  expect(await textsOf(target)).toEqual({ good: 'ö' })
})

test("consul's folders are keys, and its flags are reported as lost", async () => {
  const file = fileWith('[{"key":"a/","flags":0,"value":""},{"key":"a/b","flags":7,"value":"eA=="}]')
  expect(await target.kv('import', file)).toMatchObject({ code: 8, err: expect.stringMatching(/a\/b .*flags/) })
  expect(await textsOf(target)).toEqual({ 'a/': '', 'a/b': 'x' })
})

test.each([
  ['{"key":"b","value":"cut', 'line 2'],
  ['{"key":"b","value":"x","ttl":"1h"}', 'line 2: Unrecognized key: "ttl"'],
  ['{"key":"b","value":5}', 'line 2: "value"'],
  ['{"key":"b"}', 'line 2: needs either "value"'],
  ['{"key":"b","valueBase64":"not base64"}', 'line 2: "valueBase64" is not base64'],
  ['{"key":"\\ud800","value":""}', 'line 2: "key" has a lone surrogate'],
  ['{"key":"","value":""}', 'line 2: a key has 1 to'],
  ['{"key":"b","value":"1","type":"counter","ttlMs":5}', 'line 2: can have'],
  ['{"key":"b","value":"1","ttlMs":1e12}', 'line 2: "ttlMs" is above ten years'],
  ['{"key":"b","value":"1","ttlMs":5,"expiresAt":"01/02/2030"}', 'line 2: "expiresAt" must be a time'],
  ['{"key":"b","value":"[]","type":"counter"}', 'line 2: the value is not of the type counter'],
  ['{"key":"b","value":"{","type":"custom"}', 'line 2: the value is not of the type custom'],
  ['{"coppiceExport":"end","keys":2}', 'line 2: the export wrote 2 keys, but 1 come'],
  [`{"coppiceExport":"begin"}\n${ONLY_A}`, 'is incomplete'],
  ['{"key":"b","value":"1","type":"custom"}', 'nothing was imported'],
  ['{"key":"b","value":"1","type":"counter","accept":"other"}', 'no rule other'],
  [GOOD, 'the key good twice'],
])('nothing is imported from a file whose second line is %s', async (line, problem) => {
  const refusal = { code: 2, err: expect.stringContaining(problem) }
  expect(await target.kv('import', fileWith(`${GOOD}\n${line}\n`))).toMatchObject(refusal)
  expect(await textsOf(target)).toEqual({})
})

test('an export that is cut at any byte before its last line end is refused', { timeout: 300_000 }, async () => {
  const isRead = (bytes: Uint8Array) =>
    Array.fromAsync(recordsIn([bytes], 'cut')).then(
      () => true,
      (error: { exitCode: number }) => error.exitCode !== 2,
    )
  const anyKeys = fc.array(fc.tuple(anyKey, anyBytes), { maxLength: 4 })
  const property = fc.property(anyKeys, fc.boolean(), fc.nat(), async (keys, isFromBackup, place) => {
    await clear()
    for (const [{ key }, value] of keys) await source.db.kv.bytes.put(key, value)
    const from = isFromBackup ? ['--from-backup', await backupOf(source)] : []
    const whole = Buffer.from((await source.kv('export', '-', ...from)).out)
    for (let end = 1; end < whole.length - 1; end++) expect(await isRead(whole.subarray(0, end)), `${end}`).toBe(false)
    for (const end of [0, place % (whole.length - 1), whole.lastIndexOf('\n', -2) + 1])
      expect((await target.kv('import', fileWith(whole.subarray(0, end)))).code).toBe(end === 0 ? 3 : 2)
    expect(await textsOf(target)).toEqual({})
    expect(await target.kv('import', fileWith(whole.subarray(0, -1)))).toMatchObject({ code: 0 })
    expect(await contentOf(target)).toEqual(await contentOf(source))
  })
  await fc.assert(property, { numRuns: rounds(8, 200) })
})

test.each([0, 1, 2])('a directory whose export has ended after %i keys is refused', async (count) => {
  async function* pages() {
    yield ['a', 'b/c'].slice(0, count).map((key) => ({ key: Buffer.from(key), value: Buffer.from('1') }))
    throw new Error('interrupted')
  }
  const parent = newPath()
  const path = join(parent, 'tree')
  await expect(prepareExport({ path, prefix: '', json: false })(pages(), [])).rejects.toThrow('interrupted')
  for (const each of [path, parent])
    expect(await target.kv('import', each)).toMatchObject({ code: 2, err: expect.stringContaining('is incomplete') })
  expect(await textsOf(target)).toEqual({})
})

test('several exports in one file are imported', async () => {
  expect(await target.kv('import', fileWith(ONLY_A + ONLY_A.replace('"a"', '"b"') + GOOD))).toMatchObject({ code: 0 })
  expect(await textsOf(target)).toEqual({ a: '1', b: '1', good: 'ö' })
})

test('an endless line is refused', async () => {
  function* parts() {
    yield Buffer.from(`${GOOD}\n{"key":"a","value":"`)
    for (const part = Buffer.alloc(1024 * 1024, 'x'); ;) yield part
  }
  await expect(Array.fromAsync(recordsIn(parts(), 'stdin'))).rejects.toThrow('stdin, line 2: a line has at most')
})

test.each([
  ['the store', false],
  ['a backup', true],
])('the time since an export from %s counts, unless --keep-expired is given', async (_, isFromBackup) => {
  await source.db.kv.putMany([
    { key: 'cart', value: '', ttl: '5h' },
    { key: 'code', value: '', ttl: '1h' },
  ])
  const from = isFromBackup ? ['--from-backup', await backupOf(source)] : []
  const now = Date.now.bind(Date)
  const later = (hours: number) => vi.spyOn(Date, 'now').mockImplementation(() => now() + hours * HOUR_MS)
  onTestFinished(() => void vi.restoreAllMocks())
  if (isFromBackup) later(2)
  const file = fileWith((await source.kv('export', '-', ...from)).out)
  later(2.5)
  const { code, out } = await target.kv('import', file, '-o', 'json')
  expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, keys: 1, expired: 1 })
  expect(await contentOf(target)).toMatchObject([{ hours: 3 }])
  for (const [hours, flags] of [
    [2.5, ['--keep-expired']],
    [-9, []],
  ] as const) {
    later(hours)
    expect(await target.kv('import', file, ...flags)).toMatchObject({ code: 0 })
    expect(await contentOf(target)).toMatchObject([{ hours: 5 }, { hours: 1 }])
  }
})

test('a mergeable key keeps its rule in an export, while it changes, and in an undo', async () => {
  const [source, target] = (await Promise.all(
    [0, 1].map(() => startStore((bytes) => new KvMachine(bytes, [BUDGET]))),
  )) as [Store, Store]
  onTestFinished(async () => {
    for (const { db, cluster } of [source, target]) await db.close().then(() => cluster.close())
  })
  const edit = { key: 'z/cost', type: 'counter' }
  const setTo = async ({ db }: Store, value: number, accept?: string) => {
    const version = (await db.kv.getMergeable(edit.key))?.version ?? 0
    return (await db.kv.merge([{ ...edit, accept, lca: { version }, incoming: { value: String(value) } }]))[0]
  }
  const { version } = (await setTo(source, 10, 'budget')) as { version: number }
  const file = fileWith((await source.kv('export', '-')).out)
  expect(await target.kv('import', file)).toMatchObject({ code: 0 })
  expect(await setTo(target, 5_000)).toEqual({ refused: 'over budget' })

  await target.db.kv.delete(edit.key)
  await setTo(target, 10)
  expect(await target.kv('import', file)).toMatchObject({
    code: 8,
    err: expect.stringContaining('not the rule budget'),
  })

  await source.db.kv.delete(edit.key)
  const [page] = await Array.fromAsync(recordsAt(source.db, version, { rules: true }))
  expect(page).toMatchObject([{ mergeable: { type: 'counter', accept: 'budget' } }])
  expect(await source.kv('undo', '--prefix', 'z/', '--to', String(version), '--yes')).toMatchObject({ code: 0 })
  expect(await setTo(source, 5_000)).toEqual({ refused: 'over budget' })
})

test('an export is private, and replaces nothing', async () => {
  await source.db.kv.put('secrets/db/password', 'x')
  const [file, tree] = [newPath('.jsonl'), newPath()]
  for (const path of [file, tree]) {
    expect(await source.kv('export', path)).toMatchObject({ code: 0 })
    expect(await source.kv('export', path)).toMatchObject({ code: 4 })
  }
  const paths = [file, tree, join(tree, 'secrets'), join(tree, 'secrets/db/password')]
  if (process.platform !== 'win32') expect(paths.map((path) => statSync(path).mode & 0o077)).toEqual([0, 0, 0, 0])
})

test('an export to a directory lists what a file cannot hold', async () => {
  await source.db.kv.putMany([
    { key: 'code', value: '', ttl: '1h' },
    ...['a', 'a/b'].map((key) => ({ key, value: '' })),
  ])
  await mergeInto(source.db, 'total', 'counter', 5)
  const tree = newPath()
  const { code, out } = await source.kv('export', tree, '-o', 'json')
  expect({ code, ...JSON.parse(out) }).toMatchObject({
    code: 8,
    leftOut: ['a/b', 'code', 'total'].map((path) => ({ path })),
  })
  expect(readdirSync(tree)).toEqual(['a'])
})

test('a mounted ConfigMap has the names that ls shows, and any other link fails the import', async () => {
  const root = newPath()
  const [mount, dated] = [join(root, 'app'), '..2030_01_02_03_04_05.678']
  mkdirSync(join(mount, dated, 'sub'), { recursive: true })
  for (const name of ['flags', 'sub/limits']) writeFileSync(join(mount, dated, name), name)
  symlinkSync(dated, join(mount, '..data'))
  for (const name of ['flags', 'sub']) symlinkSync(`..data/${name}`, join(mount, name))
  expect(await target.kv('import', root)).toMatchObject({ code: 0, err: '' })
  expect(await textsOf(target)).toEqual({ 'app/flags': 'flags', 'app/sub/limits': 'sub/limits' })
  symlinkSync('flags', join(mount, 'alias'))
  expect(await target.kv('import', mount)).toMatchObject({ code: 8, err: expect.stringContaining('alias') })
})

test('an import of many files, and a read of their prefix, make no request for each key', async () => {
  const tree = newPath()
  mkdirSync(tree)
  for (let i = 0; i < 1_500; i++) writeFileSync(join(tree, String(i)), '{}')
  expect(await target.kv('import', tree, '--prefix', 'p/')).toMatchObject({ code: 0 })
  const versions = new Set<number>()
  for await (const { version } of target.db.kv.range()) versions.add(version)
  expect(versions.size).toBe(6)

  await mergeInto(target.db, 'p/text', 'text', 'plain')
  const clerk = Object.getPrototypeOf(target.db.clerk) as Db['clerk']
  const reads = [vi.spyOn(clerk, 'read'), vi.spyOn(clerk, 'readAnswer')]
  onTestFinished(() => reads.forEach((spy) => spy.mockRestore()))
  const { out } = await target.kv('get', '--prefix', 'p/')
  expect([out.split('\n').length, out.endsWith('p/text\tplain\n')]).toEqual([1_502, true])
  expect(reads.flatMap(({ mock }) => mock.calls as unknown[]).length).toSatisfy((count) => count >= 4 && count <= 10)
})

test('kv put refuses a large file by its size, and a value that may name a file', async () => {
  const file = fileWith('')
  truncateSync(file, 8 * 2 ** 30)
  expect(await target.kv('put', 'a', '--file', file)).toMatchObject({
    code: 2,
    err: expect.stringContaining('16.0 MiB'),
  })
  expect(await target.kv('put', 'a', `@${file}`)).toMatchObject({ code: 2 })
  expect(await target.kv('cond-put', 'a', '--absent', `@${file}`)).toMatchObject({ code: 2 })
  expect(await textsOf(target)).toEqual({})
})

test('kv cond-put sets or keeps a ttl', async () => {
  expect(await target.kv('cond-put', 'leader', '--absent', 'a', '--ttl', '1h')).toMatchObject({ code: 0 })
  expect(await target.kv('cond-put', 'leader', 'a', 'b', '--ttl', 'keep')).toMatchObject({ code: 0 })
  expect(await contentOf(target)).toMatchObject([{ valueHex: '62', hours: 1 }])
})
