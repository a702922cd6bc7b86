// The files that the commands take from a location of scheduled backups, in the situations that the model test does not cover:
// encryption, a terminal, a rotated CA and the files of 0.2.0.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { encrypterFor, fileNameOf, newIdentity } from '@coppice/server/internal/backup'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { withBackups, withBackupToExamine } from '../../../../packages/server/src/backup/read/read-backups.ts'
import { restoreHost } from '../../../../packages/server/src/backup/restore/restore-host.ts'
import { ask, confirm } from '../../../../packages/server/src/base/confirm.ts'
import { settingsOf } from '../../../../packages/cli/src/base/settings.ts'
import { printBackups } from '../../../../packages/cli/src/commands/backup/print-backups.ts'
import { clusterBytes, groupBytes, releasedName, type FileFacts } from '../support/backup-files.ts'

vi.mock('../../../../packages/server/src/base/confirm.ts')

const FACTS = { cluster: 'shop', epoch: 1, index: 5, hasCaKey: true, isPartial: false, atMs: Date.UTC(2026, 5, 1) }
const [key, otherKey] = [await newIdentity(), await newIdentity()]
let dir: string
let identity: string
let printed: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'coppice-choice-'))
  writeFileSync((identity = join(dir, 'backup.key')), key.text)
  printed = ''
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => ((printed += String(text)), true))
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(dir, { recursive: true })
})

/** Sequence number 0 gives the file the name that 0.3.0 gave it. */
async function store(sequence: number, more: Partial<FileFacts> = {}, recipient?: string): Promise<string> {
  const content = { ...FACTS, ...more }
  const { atMs } = content
  const path = join(dir, sequence === 0 ? releasedName(atMs) : fileNameOf('main', { atMs, sequence, content }))
  const bytes = Readable.from([await clusterBytes(content)])
  writeFileSync(path, await buffer(recipient === undefined ? bytes : (await encrypterFor([recipient]))(bytes)))
  return path
}

const restore = (flags = {}, address = 'one:7101') =>
  withBackups(settingsOf(flags, {}), [dir], { address }, async ([file]) => file!)
const examine = () => withBackupToExamine(settingsOf({}, {}), dir, async ({ path }) => path)

function atTerminal(): void {
  process.stdin.isTTY = true
  onTestFinished(() => void (process.stdin.isTTY = false))
}

test('files of 0.2.0 and 0.3.0 are ordered by their data, whatever time their names have', async () => {
  const future = FACTS.atMs + 1e10
  writeFileSync(join(dir, releasedName(future)), groupBytes('main', { ...FACTS, index: 3, atMs: future }))
  expect((await restore()).head.index).toBe(3)
  const newer = await store(0, {}, key.recipient)
  expect((await restore({ identity })).path).toBe(newer)
  const newest = await store(1, { index: 6, atMs: 0 }, key.recipient)
  expect((await restore({ identity })).path).toBe(newest)
})

test('an old private key does not bring back old data in place of newer files', async () => {
  await store(1, {}, key.recipient)
  await store(2, { index: 6 }, otherKey.recipient)
  await expect(restore({ identity })).rejects.toThrow('the identity does not match')
})

test('a file of 0.3.0 that cannot be decrypted may be another history, so the restore needs --cluster', async () => {
  await store(0, { cluster: 'lost' }, key.recipient)
  await expect(restore()).rejects.toThrow('give its private key with --identity')
  const path = await store(1)
  await expect(restore()).rejects.toThrow('may be of another cluster')
  expect((await restore({ cluster: 'shop' })).path).toBe(path)
  expect((await restore({ cluster: 'lost', identity })).head.cluster).toBe('lost')
  await expect(restore({ cluster: 'typo', identity })).rejects.toMatchObject({ exitCode: 3 })
})

test('a CA that the cluster has dropped is not taken from an older file', async () => {
  await store(1, { ca: ['old', 'new'] })
  await store(2, { ca: ['new'], hasCaKey: false })
  expect((await restore()).manifest!.authority).toBeUndefined()
})

test('without a terminal, only the address of a cluster that outlived its rehearsal chooses among histories', async () => {
  await store(1, { addresses: ['one:7101'] })
  await store(2, { cluster: 'shop~1', index: 1_000, addresses: ['test:7101'] })
  await expect(restore()).rejects.toThrow('choose one with --cluster')
  await store(3, { addresses: ['one:7101'] })
  await expect(restore(), 'it has accepted no write since').rejects.toThrow('choose one with --cluster')
  const path = await store(4, { index: 6, addresses: ['one:7101'] })
  await expect(restore({}, 'test:7101')).rejects.toThrow('choose one with --cluster')
  expect((await restore()).path).toBe(path)

  atTerminal()
  vi.mocked(ask).mockResolvedValueOnce('shop~1').mockResolvedValueOnce('')
  expect((await restore()).head.cluster).toBe('shop~1')
  await expect(restore()).rejects.toThrow('choose one with --cluster')
})

test('a write after a rehearsal counts even if it reached a backup that had begun during the rehearsal', async () => {
  await store(1, { addresses: ['one:7101'] })
  await store(2, { cluster: 'shop~1', index: 1_000, addresses: ['test:7101'] })
  await store(2, { index: 6, addresses: ['one:7101'] })
  const path = await store(3, { index: 6, addresses: ['one:7101'] })
  expect((await restore()).path).toBe(path)
})

test('a cluster whose last write came before its copy began is not chosen', async () => {
  await store(1, { addresses: ['one:7101'] })
  await store(2, { index: 6, addresses: ['one:7101'] })
  await store(3, { cluster: 'shop~1', index: 1_000, addresses: ['new:7101'] })
  await store(4, { index: 6, addresses: ['one:7101'] })
  await expect(restore()).rejects.toThrow('choose one with --cluster')
})

test('a cluster that was replaced by a recovery is not chosen because its old hosts wrote last', async () => {
  await store(1, { addresses: ['one:7101', 'two:7101'] })
  await store(2, { cluster: 'shop~1', index: 1_000, addresses: ['two:7101'] })
  await store(3, { index: 6, addresses: ['one:7101', 'two:7101'] })
  await expect(restore()).rejects.toThrow('choose one with --cluster')
})

test('verify takes the last history of one original cluster, and does not skip a damaged file', async () => {
  await store(1)
  await store(2, { cluster: 'shop~1' })
  const path = await store(3, { cluster: 'shop~1' })
  expect(await examine()).toBe(path)
  expect(printed).toMatch(/^shop~1 .*\nshop /m)
  writeFileSync(path, '')
  await expect(examine()).rejects.toMatchObject({ exitCode: 4 })
  await store(4, { cluster: 'empty' })
  await expect(examine()).rejects.toMatchObject({ exitCode: 2 })
})

test('init asks before it changes the URL', async () => {
  await store(1, { hasCaKey: false }, key.recipient)
  const host = { configServer: { id: 'c1', address: 'one:7101' }, replica: { id: 'r1', address: 'one:7111' } }
  const init = () => restoreHost(settingsOf({ identity }, {}), join(dir, 'data'), host as never, { paths: [dir] })
  await expect(init()).rejects.toThrow(/URL of every application will change.*add --yes/)
  atTerminal()
  vi.mocked(confirm).mockResolvedValueOnce(false)
  await expect(init()).rejects.toThrow('nothing was restored')
})

test('backup ls describes encrypted files without their key, and names the files that it cannot read', async () => {
  const [first, second] = [await store(1, {}, key.recipient), await store(2, { cluster: 'empty', hasCaKey: false })]
  const released = await store(0, {}, key.recipient)
  await printBackups(settingsOf({ output: 'json' }, {}), dir)
  expect(JSON.parse(printed)).toMatchObject({
    histories: [
      { cluster: 'empty', files: [{ file: second, caKey: false }] },
      { cluster: 'shop', files: [{ file: first, caKey: true, index: 5, takenAt: '2026-06-01T00:00:00Z' }] },
    ],
    unreadable: [{ file: released }],
  })
  await expect(printBackups(settingsOf({}, {}), join(dir, 'typo'))).rejects.toMatchObject({ exitCode: 3 })
})
