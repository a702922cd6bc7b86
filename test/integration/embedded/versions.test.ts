// A state machine of one's own in two versions: its group changes to the newer one once all members
// have it, at one index.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateMachine } from '@coppice/replica'
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import type { Index, NodeId, Writer } from '@coppice/protocol'
import { afterEach, expect, test } from 'vitest'

/** Adds numbers of one byte. From its second version on each counts twice. */
class Adder implements StateMachine {
  digest = 'adder/1'
  readonly versions: readonly string[]
  #sum = 0
  #changedAt = 0

  constructor(...versions: string[]) {
    this.versions = versions
  }
  use(version: string): void {
    this.digest = version
  }
  validateOperation(): undefined {
    return undefined
  }
  validateQuery(): undefined {
    return undefined
  }
  apply(index: Index, _elapsedMs: number, buffer: Uint8Array, start: number, _end: number, out: Writer): void {
    this.#sum += buffer[start]! * (this.digest === 'adder/2' ? 2 : 1)
    this.#changedAt = index
    out.u8(this.#sum)
  }
  read(_buffer: Uint8Array, _start: number, _end: number, out: Writer): Index {
    out.u8(this.#sum)
    return this.#changedAt
  }
  getState() {
    let piece: Uint8Array | undefined = Uint8Array.of(this.#sum)
    return {
      next: () => {
        const next = piece
        piece = undefined
        return next
      },
      release: () => undefined,
    }
  }
  setState() {
    return { add: (piece: Uint8Array) => void (this.#sum = piece[0]!), finish: () => undefined }
  }
  hash(): string {
    return String(this.#sum)
  }
}

const open: EmbeddedCluster[] = []
const dirs: string[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((cluster) => cluster.close()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

/** Tells the index of the change, and whom the group waits for. */
async function started(options: EmbeddedOptions) {
  let onEvent!: (fields: Record<string, unknown>) => void
  const switched = new Promise<Record<string, unknown>>((resolve) => (onEvent = resolve))
  let waits!: (fields: Record<string, unknown>) => void
  const waiting = new Promise<Record<string, unknown>>((resolve) => (waits = resolve))
  const onLog: EmbeddedOptions['onLog'] = ({ text, fields }) => {
    if (text === 'versionSwitched') onEvent(fields)
    if (text === 'versionWaits') waits(fields)
  }
  const cluster = await startEmbedded({ ...options, onLog })
  open.push(cluster)
  return { cluster, switched, waiting }
}

const both = () => new Adder('adder/1', 'adder/2')
const add = async (cluster: EmbeddedCluster, n: number): Promise<number> =>
  (await (await cluster.clerk()).submit(Uint8Array.of(n)))[0]!

test('a version change waits for every member, and then applies from one index on, also after a restart', async () => {
  const speaks = new Map<NodeId, number>([['r2', 3]])
  const { cluster, switched, waiting } = await started({ machine: both, speaks: (id) => speaks.get(id) ?? 4 })
  expect(await add(cluster, 5)).toBe(5)
  expect(await waiting).toMatchObject({ version: 'adder/2', lacking: ['r2'] })
  expect(await add(cluster, 5)).toBe(10)
  speaks.clear()
  await cluster.crash('r2')
  await cluster.restart('r2')
  expect(await switched).toMatchObject({ version: 'adder/2' })
  expect(await add(cluster, 5)).toBe(20)
  let status = await cluster.status()
  while (status.members.length < 3) status = await cluster.status()
  await cluster.crash(status.primary)
  expect(await add(cluster, 5)).toBe(30)
})

test('an older program refuses the store of a changed group, and names the version', async () => {
  const storage = mkdtempSync(join(tmpdir(), 'coppice-versions-'))
  dirs.push(storage)
  const first = await started({ storage, replicas: 1, machine: both })
  await first.switched
  await add(first.cluster, 5)
  await first.cluster.close()
  const older = startEmbedded({ storage, replicas: 1, machine: () => new Adder('adder/1') })
  await expect(older).rejects.toThrow('the group runs version adder/2, and this program has only adder/1')
  const again = await started({ storage, replicas: 1, machine: both })
  expect(await add(again.cluster, 5)).toBe(20)
})
