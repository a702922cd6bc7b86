// What the store promises on top of lmdb: atomic groups, completions in order, copies out, and
// nothing lost by kill -9.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadLmdb, openLmdb, type Lmdb, type LmdbKey } from '@coppice/runtime/server'
import { open } from 'lmdb'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { seeded } from '../../kit/random.mjs'

await loadLmdb()

let dir: string
let failures: string[]
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'coppice-lmdb-'))
  failures = []
})
afterEach(() => rmSync(dir, { recursive: true, force: true }))

const openStore = (): Lmdb =>
  openLmdb(join(dir, 'store'), { tables: ['log', 'meta'], onFailure: (reason) => failures.push(reason) })
const durable = (store: Lmdb, writes: () => void): Promise<void> =>
  new Promise((resolve) => store.commit(writes, resolve))
const bytes = (...values: number[]): Uint8Array => new Uint8Array(values)

test('a commit to several tables is read after reopening', async () => {
  const store = openStore()
  await durable(store, () => {
    store.table('log').put(1, bytes(1))
    store.table('log').put(2, bytes(2))
    store.table('meta').put('epoch', bytes(7))
  })
  await durable(store, () => store.table('log').remove(1))
  await store.close()
  const again = openStore()
  expect([...again.table('log').range()]).toEqual([{ key: 2, value: bytes(2) }])
  expect(again.table('meta').get('epoch')).toEqual(bytes(7))
  expect(again.table('meta').get('nothing')).toBeUndefined()
  await again.close()
  expect(failures).toEqual([])
})

test('commits complete in order, however they are batched', async () => {
  const store = openStore()
  const order: number[] = []
  const all = Array.from({ length: 200 }, (_, i) =>
    durable(store, () => store.table('log').put(i, bytes(i & 255))).then(() => void order.push(i)),
  )
  await Promise.all(all)
  expect(order).toEqual(Array.from({ length: 200 }, (_, i) => i))
  await store.close()
})

test('a commit from the callback of another is durable too', async () => {
  const store = openStore()
  await new Promise<void>((resolve) => {
    store.commit(
      () => store.table('log').put(1, bytes(1)),
      () => store.commit(() => store.table('log').put(2, bytes(2)), resolve),
    )
  })
  expect([...store.table('log').keys()]).toEqual([1, 2])
  await store.close()
})

test('values are returned as plain copies', async () => {
  const store = openStore()
  await durable(store, () => store.table('log').put(1, bytes(1, 2, 3)))
  const value = store.table('log').get(1)!
  expect(value.constructor).toBe(Uint8Array)
  await durable(store, () => store.table('log').put(1, bytes(9, 9, 9)))
  expect(value).toEqual(bytes(1, 2, 3))
  await store.close()
})

test('a range follows its bounds and limit', async () => {
  const store = openStore()
  await durable(store, () => {
    for (let i = 0; i < 300; i++) store.table('log').put(i, bytes(i & 255))
  })
  const keys = (options: Parameters<ReturnType<Lmdb['table']>['keys']>[0]) => [...store.table('log').keys(options)]
  expect(keys({ start: 5, end: 8 })).toEqual([5, 6, 7])
  expect(keys({ start: 297, limit: 2 })).toEqual([297, 298])
  await store.close()
})

test('the reader finds the same keys and values as lmdb, in trees of several levels', async () => {
  const random = seeded(3)
  const below = (n: number): number => Math.floor(random() * n)
  const anyKey = (): LmdbKey =>
    [[below(9), below(2 ** below(40))], below(2_000), 'é/'.repeat(below(60)) + below(99)][below(3)]!
  const store = openStore()
  await durable(store, () => {
    for (let i = 0; i < 3_000; i++) store.table('log').put(anyKey(), new Uint8Array(below(2 ** below(15))).fill(i))
    for (let i = 0; i < 1_000; i++) store.table('log').remove(anyKey())
  })
  await store.close()
  const own = openLmdb(join(dir, 'store'), { isReadOnly: true })
  const root = open({ path: join(dir, 'store'), readOnly: true, maxDbs: 3 })
  const theirs = root.openDB<Buffer, LmdbKey>({ name: 'log', encoding: 'binary' })
  const hex = (value: Uint8Array | undefined) => value && Buffer.from(value).toString('hex')
  const keys = own.table('log').keys()
  expect(keys).toEqual([...theirs.getKeys()])
  for (const key of [...keys, ...Array.from({ length: 200 }, anyKey)])
    expect(hex(own.table('log').get(key))).toBe(hex(theirs.getBinary(key)))
  for (let i = 0; i < 200; i++) {
    const range = { start: anyKey(), end: anyKey(), limit: 1 + below(50) }
    expect(own.table('log').keys(range)).toEqual([...theirs.getKeys(range)])
  }
  expect(own.table('meta').range()).toEqual([])
  await own.close()
  await root.close()
})

test('a value that the file has lost is an error, not a signal, and its key is not removable', async () => {
  const store = openStore()
  const value = new Uint8Array(100_000).fill(7)
  await durable(store, () => store.table('log').put(1, value))
  const at = readFileSync(store.file.path).indexOf(value)
  expect(await store.table('log').removableKeys({})).toEqual([1])
  const whole = readFileSync(store.file.path)
  writeFileSync(store.file.path, Buffer.from(whole).fill(0, at - 24, at), { flag: 'r+' })
  expect(await store.table('log').removableKeys({})).toEqual([])
  // A memory map answers a read beyond the end of its file as it answers a bad sector.
  truncateSync(store.file.path, at + 4_096)
  expect(() => store.table('log').get(1)).toThrow(/cannot be read completely|is damaged/)
  await store.close()
})

test('closing a store waits for its commits', async () => {
  const store = openStore()
  let done = false
  store.commit(
    () => store.table('log').put(1, new Uint8Array(1_000_000)),
    () => (done = true),
  )
  await store.close()
  expect(done).toBe(true)
})

test('using an unknown table throws', async () => {
  const store = openStore()
  expect(() => store.table('logg')).toThrow('table logg was not declared')
  await store.close()
})

test('a file that is not a store is refused with a clear error', () => {
  writeFileSync(join(dir, 'store'), 'not a directory')
  expect(openStore).toThrow(/store .* cannot be opened/)
})

const WRITER = `
  import { writeSync } from 'node:fs'
  import { loadLmdb, openLmdb } from '@coppice/runtime/server'
  await loadLmdb()
  const store = openLmdb(process.argv[1], { tables: ['log', 'meta'], onFailure: () => process.exit(3) })
  const log = store.table('log')
  const meta = store.table('meta')
  let i = 0
  const next = () => {
    const n = ++i
    const value = new Uint8Array(2000).fill(n)
    store.commit(() => { log.put(n, value); meta.put('last', new Uint8Array([n & 255, n >> 8])) }, () => {
      writeSync(1, n + '\\n')
      next()
    })
  }
  next()
`

test('acknowledged commits survive kill -9 whole', async () => {
  const path = join(dir, 'store')
  const child = spawn(process.execPath, ['--input-type=module', '-e', WRITER, path], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let output = ''
  child.stdout.on('data', (data: Buffer) => {
    output += data.toString()
    if (output.split('\n').length > 50) child.kill('SIGKILL')
  })
  await once(child, 'close')
  const acknowledged = Number(output.slice(0, output.lastIndexOf('\n')).split('\n').pop())
  expect(acknowledged).toBeGreaterThan(40)
  const store = openStore()
  const keys = [...store.table('log').keys()]
  // Everything acknowledged, at most one more, and both tables at the same place.
  expect(keys.length === acknowledged || keys.length === acknowledged + 1).toBe(true)
  const last = store.table('meta').get('last')!
  expect(last[0]! + 256 * last[1]!).toBe(keys.length)
  await store.close()
})

const FULL = `
  import { writeSync } from 'node:fs'
  import { loadLmdb, openLmdb } from '@coppice/runtime/server'
  await loadLmdb()
  const onFailure = async (reason) => {
    writeSync(1, 'failed ' + reason + '\\n')
    store.commit(() => log.put(0, new Uint8Array(1)), () => writeSync(1, 'acknowledged after a failure\\n'))
    await store.close()
    writeSync(1, 'closed\\n')
  }
  const store = openLmdb(process.argv[1], { tables: ['log'], onFailure })
  const log = store.table('log')
  const next = (n) => {
    store.commit(() => log.put(n, new Uint8Array(20000)), () => next(n + 1))
    store.commit(() => {}, () => {})
  }
  next(1)
`

test.runIf(process.platform === 'linux')(
  'a failed write is reported once, and nothing is acknowledged afterwards',
  async () => {
    // The limit on file sizes makes a write fail as a broken disk would.
    const command = 'ulimit -f 1000; exec "$0" --input-type=module -e "$1" "$2"'
    const child = spawn('bash', ['-c', command, process.execPath, FULL, join(dir, 'store')], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    let output = ''
    child.stdout.on('data', (data: Buffer) => (output += data.toString()))
    await once(child, 'close')
    expect(output.split('\n')).toEqual(['failed writing to the store failed: Input/output error', 'closed', ''])
  },
)

/** A store as versions of this package have it open that know no lock beyond their container. */
const PLAIN = `
  import { open } from 'lmdb'
  const root = open({ path: process.argv[1], encoding: 'binary', overlappingSync: false, cache: false, maxDbs: 3 })
  const log = root.openDB({ name: 'log', encoding: 'binary' })
  process.stdin.on('data', async (data) => {
    await log.put(1, data)
    console.log(String(log.get(1)))
  })
  console.log('open')
`

test.runIf(process.platform === 'linux')(
  'a store that another process has open is refused, and that process goes on',
  async () => {
    const stdio = ['pipe', 'pipe', 'inherit'] as const
    const args = ['--input-type=module', '-e', PLAIN, join(dir, 'store')]
    const child = spawn(process.execPath, args, { stdio: [...stdio], cwd: import.meta.dirname })
    const nextOutput = async (): Promise<string> => String((await once(child.stdout!, 'data'))[0]).trim()
    expect(await nextOutput()).toBe('open')
    expect(openStore).toThrow(/is in use by another process/)
    child.stdin!.write('still there')
    expect(await nextOutput()).toBe('still there')
    child.kill('SIGKILL')
    await once(child, 'exit')
  },
)

const DATA = 'data.mdb'

/** A store with two durable commits, closed; and a copy of its file from before the second. */
async function writtenStore(): Promise<{ path: string; older: string }> {
  const path = join(dir, 'store', DATA)
  const older = join(dir, 'older')
  let store = openStore()
  await durable(store, () => store.table('log').put(1, bytes(1)))
  await store.close()
  copyFileSync(path, older)
  store = openStore()
  await durable(store, () => store.table('log').put(2, bytes(2)))
  await store.close()
  return { path, older }
}

test.each<[string, (path: string, older: string) => void, RegExp]>([
  ['missing', (path) => rmSync(path), /the file is missing, although transactions were written to it/],
  ['emptied', (path) => truncateSync(path, 0), /the file is empty, although/],
  ['cutInItsHeader', (path) => truncateSync(path, 4_096), /the file is empty, although/],
  [
    'withoutItsFirstPage',
    (path) => writeFileSync(path, readFileSync(path).fill(0, 0, 4_096)),
    /header at byte 0 is damaged/,
  ],
  [
    'withoutItsSecondPage',
    (path) => writeFileSync(path, readFileSync(path).fill(0, 4_096, 8_192)),
    /header at byte 4096 is damaged/,
  ],
  ['older', (path, older) => copyFileSync(older, path), /the file is out of date: transaction/],
])('opening a damaged store fails with a clear error (%s)', async (_, damage, message) => {
  const { path, older } = await writtenStore()
  damage(path, older)
  const before = readIfThere(path)
  expect(openStore).toThrow(message)
  // Refused, not repaired.
  expect(readIfThere(path)).toEqual(before)
})

function readIfThere(path: string): Buffer | undefined {
  try {
    return readFileSync(path)
  } catch {
    return undefined
  }
}

test('a store without its marker file opens whole, and a missing store is still noticed', async () => {
  const { path } = await writtenStore()
  rmSync(join(dir, 'store-written'))
  const store = openStore()
  expect([...store.table('log').keys()]).toEqual([1, 2])
  await store.close()
  rmSync(path)
  expect(openStore).toThrow(/the file is missing, although its lock file records committed transactions/)
})

test.each([0, 100, 4_096, 8_192])('a store starts afresh after a first start that left %i zeros', async (size) => {
  mkdirSync(join(dir, 'store'))
  writeFileSync(join(dir, 'store', DATA), Buffer.alloc(size))
  const store = openStore()
  await durable(store, () => store.table('log').put(1, bytes(1)))
  await store.close()
})

test('a store with any damaged page is refused or opens whole, and never crashes the process', async () => {
  const { path } = await writtenStore()
  const whole = readFileSync(path)
  let refused = 0
  for (let at = 0; at < whole.length; at += 4_096) {
    for (const garbage of [0x00, 0xff, 0x5a]) {
      writeFileSync(path, Buffer.from(whole).fill(garbage, at, at + 4_096))
      try {
        const store = openStore()
        expect([...store.table('log').range()].map(({ value }) => value)).toEqual([bytes(1), bytes(2)])
        await store.close()
      } catch (error) {
        expect(error).toMatchObject({
          code: 'STORE_UNUSABLE',
          message: expect.stringMatching(/data.mdb: .*(damaged|wrong)/),
        })
        refused++
      }
    }
  }
  expect(refused).toBeGreaterThanOrEqual(4 * 3)
})

test('a store opens without complaint after many commits of all sizes', async () => {
  const random = seeded(7)
  const below = (n: number): number => Math.floor(random() * n)
  const model = new Map<number, number>()
  for (let round = 0; round < 12; round++) {
    const store = openStore()
    expect([...store.table('log').range()].map(({ key, value }) => [key, value.length])).toEqual(
      [...model].sort(([a], [b]) => a - b),
    )
    for (let commit = 0; commit < 6; commit++) {
      await durable(store, () => {
        for (let i = 0; i < 150; i++) {
          const key = below(3_000)
          if (below(3) === 0) {
            store.table('log').remove(key)
            model.delete(key)
          } else {
            const size = below(20) === 0 ? below(60_000) : below(300)
            store.table('log').put(key, new Uint8Array(size))
            model.set(key, size)
          }
        }
      })
    }
    await store.close()
  }
})
