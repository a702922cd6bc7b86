// A state machine of one's own in two versions: its group changes to the newer one once all members
// have it, at one index.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateMachine } from '@coppice/replica'
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import type { Index, Writer } from '@coppice/protocol'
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

/** `switched` resolves when the group uses the second version. */
async function started(options: EmbeddedOptions) {
  let onEvent!: (fields: Record<string, unknown>) => void
  const switched = new Promise<Record<string, unknown>>((resolve) => (onEvent = resolve))
  const onLog: EmbeddedOptions['onLog'] = ({ text, fields }) => {
    if (text === 'versionSwitched' && fields['version'] === 'adder/2 log/4') onEvent(fields)
  }
  const cluster = await startEmbedded({ ...options, onLog })
  open.push(cluster)
  return { cluster, switched }
}

const both = () => new Adder('adder/1', 'adder/2')
const add = async (cluster: EmbeddedCluster, n: number): Promise<number> =>
  (await (await cluster.clerk()).submit(Uint8Array.of(n)))[0]!

test('a version change waits for every member, and then applies from one index on, also after a restart', async () => {
  let program = () => new Adder('adder/1')
  const { cluster, switched } = await started({ machine: () => program() })
  program = both
  for (const [i, id] of ['r1', 'r2', 'r3'].entries()) {
    expect(await add(cluster, 5)).toBe(5 * (i + 1))
    await cluster.crash(id)
    await cluster.restart(id)
    for (let status = await cluster.status(); status.members.length < 3;) status = await cluster.status()
  }
  await switched
  expect(await add(cluster, 5)).toBe(25)
  let status = await cluster.status()
  while (status.members.length < 3) status = await cluster.status()
  await cluster.crash(status.primary)
  expect(await add(cluster, 5)).toBe(35)
})

test('an older program refuses the store of a changed group, and names the version', async () => {
  const storage = mkdtempSync(join(tmpdir(), 'coppice-versions-'))
  dirs.push(storage)
  const first = await started({ storage, replicas: 1, machine: both })
  await first.switched
  await add(first.cluster, 5)
  await first.cluster.close()
  const older = startEmbedded({ storage, replicas: 1, machine: () => new Adder('adder/1') })
  await expect(older).rejects.toThrow('the group runs version adder/2 log/4, and this program has only adder/1')
  const again = await started({ storage, replicas: 1, machine: both })
  expect(await add(again.cluster, 5)).toBe(20)
})
