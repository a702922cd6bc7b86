// Stores on a small file system in memory that is full. What a first start could not finish is no obstacle to the next
// one, and lmdb stays usable.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'

const dir = mkdtempSync(join(tmpdir(), 'coppice-small-disk-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

/** Runs `script` where `$1` is a disk of four megabytes that ends with it. */
function onSmallDisk(script: string, ...args: readonly string[]): ReturnType<typeof spawnSync> {
  const mounted = `mount -t tmpfs -o size=4m none "$1" && ${script}`
  return spawnSync('unshare', ['--mount', 'bash', '-c', mounted, 'bash', dir, ...args], { encoding: 'utf8' })
}

const canMount = process.platform === 'linux' && onSmallDisk('true').status === 0

const OPEN = `
  import { openRegisterStore } from '@coppice/configsvc/server'
  import { openReplicaStore } from '@coppice/replica/server'
  const [, path, kind] = process.argv
  // A first start that waits for a disk for ever would end here with 13.
  const opening = kind === 'register' ? openRegisterStore(path, 'c1') : openReplicaStore(path, { id: 'r1', group: 'main' })
  await opening.then((store) => store.close()).then(() => console.log('opened'), (error) => console.log(error.message))
`
const SCRIPT = `
  dd if=/dev/zero of="$1/ballast" bs=1k count=$((4096 - $5)) 2>/dev/null
  "$2" --input-type=module -e "$3" "$1/data" "$4" && rm "$1/ballast" && "$2" --input-type=module -e "$3" "$1/data" "$4"
`

test.runIf(canMount).each([
  ['register', 0],
  ['register', 8],
  ['register', 16],
  ['register', 32],
  ['replica', 8],
  ['replica', 32],
  ['replica', 400],
])('the first start of %s with %i kilobytes free fails clearly, and the next one succeeds', (kind, freeBytes) => {
  const { status, stdout } = onSmallDisk(SCRIPT, process.execPath, OPEN, kind, String(freeBytes))
  expect(status).toBe(0)
  expect(stdout).toMatch(/^(store .* cannot be opened: .*(ENOSPC|No space|error).*|opened)\nopened\n$/)
})

const LOCK = `
  import { execFileSync } from 'node:child_process'
  import { lockDataDir } from '@coppice/runtime/server'
  const [, dir, program] = process.argv
  console.log(await lockDataDir(dir, 'replica r1').then(() => 'locked', (error) => error.code))
  if (program !== undefined) {
    execFileSync('bash', ['-c', 'for ((i = 0; ; i++)); do touch "$0/$i" || exit 0; done', dir], { stdio: 'ignore' })
    execFileSync('unshare', ['--net', process.execPath, '--input-type=module', '-e', program, dir], { stdio: 'inherit' })
  }
`

test.runIf(canMount)('a directory lock of another container is refused on a disk without room for a socket', () => {
  const script = 'mount -o remount,nr_inodes=16 "$1" && "$2" --input-type=module -e "$3" "$1/data" "$3"'
  expect(onSmallDisk(script, process.execPath, LOCK).stdout).toBe('locked\nDIRECTORY_IN_USE\n')
})

/** Commits batches of many sizes, each on a full disk that is freed at the first warning. Then it reads them all back. */
const REPEAT = `
  import { appendFileSync, rmSync } from 'node:fs'
  import { loadLmdb, openLmdb, SpaceWait } from '@coppice/runtime/server'
  await loadLmdb()
  const [path, filler] = ['/store', '/filler'].map((name) => process.argv[1] + name)
  const options = { tables: ['t'], onFailure: console.log }
  const space = new SpaceWait()
  const store = openLmdb(path, { ...options, retry: (transact) => space.retry(path, transact) })
  let refusals = 0
  space.begin(() => (refusals++, rmSync(filler)))
  const valueOf = (n) => new Uint8Array(60000 * n).fill(n)
  const keys = [1, 2, 3, 4, 5, 6]
  for (const n of keys) {
    // Space for only a part of the value makes lmdb report EIO instead of ENOSPC.
    appendFileSync(filler + 'gap', Buffer.alloc(n % 2 * 40000))
    try { appendFileSync(filler, Buffer.alloc(5e6)) } catch (error) { if (error.code !== 'ENOSPC') throw error }
    rmSync(filler + 'gap')
    await Promise.all([n, -n].map((key) => new Promise((done) => store.commit(() => store.table('t').put(key, valueOf(n)), done))))
  }
  await store.close()
  const table = openLmdb(path, options).table('t')
  const isIntact = keys.every((n) => [n, -n].every((key) => Buffer.compare(table.get(key), valueOf(n)) === 0))
  console.log(JSON.stringify({ refusals, isIntact }))
  process.exit()
`

test.runIf(canMount)('lmdb commits a refused transaction, and those behind it, once the disk has space', () => {
  const { stdout } = onSmallDisk('"$2" --input-type=module -e "$3" "$1"', process.execPath, REPEAT)
  expect(stdout).toBe('{"refusals":6,"isIntact":true}\n')
})

/** Attempts one commit twenty times on a full disk, and once more after it is freed. */
const STAY_FULL = `
  import { appendFileSync, rmSync } from 'node:fs'
  import { loadLmdb, openLmdb } from '@coppice/runtime/server'
  await loadLmdb()
  const [path, filler] = ['/store', '/filler'].map((name) => process.argv[1] + name)
  let refusals = 0
  async function retry(transact) {
    for (let i = 0; i < 20; i++) await transact().catch(() => refusals++)
    rmSync(filler)
    await transact()
  }
  const store = openLmdb(path, { tables: ['t'], onFailure: console.log, retry })
  try { appendFileSync(filler, Buffer.alloc(5e6)) } catch (error) { if (error.code !== 'ENOSPC') throw error }
  await new Promise((done) => store.commit(() => store.table('t').put(1, new Uint8Array(60000)), done))
  console.log(refusals)
  process.exit()
`

test.runIf(canMount)('lmdb prints only the first refusal of a transaction while the disk stays full', () => {
  const { stdout, stderr } = onSmallDisk('"$2" --input-type=module -e "$3" "$1"', process.execPath, STAY_FULL)
  expect(stdout).toBe('20\n')
  expect(String(stderr).match(/Error: /g)).toHaveLength(1)
})
