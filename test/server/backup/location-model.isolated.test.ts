// A model test of one backup location that several clusters share. The real schedule writes and removes files, and the
// real restore chooses among them. The oracle is a record of who wrote what, which never looks at a name or a clock.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { successorId } from '@coppice/protocol'
import { fileNameOf, Schedule, unrelatedClusters } from '@coppice/server/internal/backup'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { makeDirectory } from '@coppice/runtime'
import { afterEach, expect, test, vi } from 'vitest'
import { withBackups } from '../../../packages/server/src/backup/read/read-backups.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import type * as Files from '../../../packages/server/src/backup/storage/backup-file.ts'
import { rounds } from '../../kit/index.mjs'
import { clusterBytes, releasedName, type FileFacts } from './support/backup-files.ts'
import fc from '../../kit/seeded-fast-check.ts'

const KILLED = new Error('killed')
const faults = vi.hoisted(() => ({ beforeRemoval: (): void => undefined }))
vi.mock('../../../packages/server/src/backup/storage/backup-file.ts', async (original) => {
  const real = await original<typeof Files>()
  return { ...real, removeFile: (path: string) => (faults.beforeRemoval(), real.removeFile(path)) }
})
afterEach(() => void vi.restoreAllMocks())

const YEAR_MS = 365 * 86_400_000
const STEPS = 60
const OUTCOMES = ['ok', 'ok', 'ok', 'ok', 'no key', 'partial', 'killed writing', 'killed removing'] as const

interface Cluster {
  readonly id: string
  /** The id of the original cluster from which this one descends. */
  readonly family: string
  readonly address: string
  readonly keep: number
  epoch: number
  index: number
  isRunning: boolean
  isUpgraded: boolean
  /** The data that remains on the hosts that are cut off. */
  readonly stale: Map<string, { epoch: number; index: number }>
}
interface Written extends FileFacts {
  readonly path: string
  readonly host: string
  readonly step: number
}

/** The newest data among `files`, as a comparable value. */
const newestOf = (files: readonly FileFacts[]): number => Math.max(-1, ...files.map(positionOf))
const positionOf = ({ epoch, index }: { epoch: number; index: number }): number => epoch * 1e6 + index
const KINDS = [(): boolean => true, (file: FileFacts) => !file.isPartial, (file: FileFacts) => file.hasCaKey]

class World {
  readonly location = mkdtempSync(join(tmpdir(), 'coppice-location-'))
  readonly clusters: Cluster[] = []
  readonly written: Written[] = []
  nowMs = Date.UTC(2026, 5, 1)
  step = 0
  printed = ''
  readonly #random: number[]
  readonly #seen: Set<string>

  constructor(random: number[], seen: Set<string>) {
    this.#random = random
    this.#seen = seen
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.#random.pop()! % choices.length]!
  }

  get present(): Written[] {
    return this.written.filter(({ path }) => existsSync(path))
  }

  start(id: string, family: string, address: string, index: number, isUpgraded = true): void {
    const keep = this.pick([1, 2, 3])
    this.clusters.push({ id, family, address, keep, epoch: 1, index, isRunning: true, isUpgraded, stale: new Map() })
  }

  async next(): Promise<void> {
    this.step++
    this.nowMs += 1_000
    const running = this.clusters.filter(({ isRunning }) => isRunning)
    const startEmpty = (): void => this.start(`new${this.step}`, `new${this.step}`, 'production:7101', 1)
    if (running.length === 0) return this.pick([startEmpty, () => this.restore('production:7101', true)])()
    const cluster = this.pick(running)
    const host = this.pick(['r1', 'r1', 'r2'])
    const cutOff = (): void => {
      // A deposed primary may have a long log that is never committed.
      cluster.stale.set(
        host,
        cluster.stale.get(host) ?? { epoch: cluster.epoch++, index: cluster.index + this.pick([0, 50]) },
      )
    }
    const rare = [
      () => void (this.nowMs += this.pick([-YEAR_MS, YEAR_MS, -3_600_000])),
      () => void (cluster.isUpgraded = true),
      () => void (cluster.stale.delete(host), cluster.epoch++),
      () => void (cluster.isRunning = false),
      () => void (running.at(-1)!.isRunning = running.length === 1),
      () => this.restore(`rehearsal${this.step}:7101`, true),
      cutOff,
      () => void (this.pick([true, false, false]) && startEmpty()),
    ]
    const backUp = (): Promise<void> => this.backUp(cluster, host)
    const write = (): void => void cluster.index++
    const common = [backUp, backUp, backUp, backUp, write, write, () => this.restore('production:7101', false)]
    await this.pick([...common, this.pick(rare), this.pick(rare)])()
  }

  async backUp(cluster: Cluster, host: string): Promise<void> {
    const outcome = this.pick(OUTCOMES)
    const { epoch, index } = cluster.stale.get(host) ?? cluster
    const content = {
      cluster: cluster.id,
      epoch,
      index,
      hasCaKey: outcome !== 'no key',
      isPartial: outcome === 'partial',
    }
    const facts = { ...content, atMs: this.nowMs, addresses: [cluster.address] }
    const write = async (path: string): Promise<void> => {
      writeFileSync(path, await clusterBytes(facts))
      this.written.push({ ...facts, path, host, step: this.step })
    }
    if (!cluster.isUpgraded) {
      makeDirectory(join(this.location, host))
      return write(join(this.location, host, releasedName(this.nowMs)))
    }
    const before = this.present
    let removals = outcome === 'killed removing' ? this.pick([0, 1]) : Infinity
    faults.beforeRemoval = () => {
      if (removals-- <= 0) throw KILLED
    }
    const schedule = new Schedule({
      ...{ location: this.location, folder: host, group: 'main', everyMs: 1, keep: cluster.keep },
      cluster: () => Promise.resolve(cluster.id),
      onFailure: () => expect.unreachable(),
      onWarning: () => expect.unreachable(),
      onListed: (files, id) => {
        const others = this.clusters.filter(
          (each) => each.family !== cluster.family && this.filesOf(each.id).length > 0,
        )
        expect(unrelatedClusters(files, id).sort()).toEqual(others.map((each) => each.id).sort())
      },
      takeBackup: async (dir, sequence) => {
        const path = join(dir, fileNameOf('main', { atMs: this.nowMs, sequence, content }))
        if (outcome === 'killed writing') throw (writeFileSync(`${path}.unfinished`, ''), KILLED)
        await write(path)
        if (outcome === 'partial') throw new ExitError(EXIT.incomplete, 'written without orders')
        return cluster.id
      },
    })
    const isDone = await schedule.backUp().then(
      () => true,
      (error: unknown) => (error === KILLED || outcome === 'partial' ? false : Promise.reject(error)),
    )

    const isOwn = (file: Written): boolean => file.cluster === cluster.id && file.host === host
    const present = this.present
    const removed = before.filter((file) => !present.includes(file))
    if (removed.length > 0) this.#seen.add('removal')
    expect(
      removed.filter((file) => !isOwn(file)),
      'removed files of others',
    ).toEqual([])
    const [ever, left] = [this.written.filter(isOwn), present.filter(isOwn)]
    for (const isOfKind of KINDS)
      expect(newestOf(left.filter(isOfKind)), 'the last copy').toBe(newestOf(ever.filter(isOfKind)))
    const last = ever.filter(({ path }) => path.includes('_')).slice(-cluster.keep)
    expect(left, 'the files that were written last').toEqual(expect.arrayContaining(last))
    if (isDone) expect(left.length).toBeLessThanOrEqual(cluster.keep + KINDS.length)
  }

  filesOf(id: string): Written[] {
    return this.present.filter(({ cluster }) => cluster === id)
  }

  /** Restores as a script does: without naming a cluster, and again with `--cluster` if that is refused. */
  async restore(address: string, starts: boolean): Promise<void> {
    const stored = this.clusters.filter(({ id }) => this.filesOf(id).length > 0)
    if (stored.length === 0) return
    const read = (cluster?: string) =>
      withBackups(settingsOf({ cluster }, {}), [this.location], { address }, async ([file]) => {
        const heads = []
        for await (const { head } of file!.groups) heads.push(head)
        return { ...file!, heads }
      })
    // One file may be damaged behind its header, as long as its history has another.
    const victim = this.pick(this.present)
    const bytes = readFileSync(victim.path)
    const isDamaged = this.filesOf(victim.cluster).length > 1 && this.pick([true, false])
    if (isDamaged) writeFileSync(victim.path, bytes.subarray(0, -3))

    this.printed = ''
    let restored = await read().catch((error: ExitError) => void expect(error).toMatchObject({ exitCode: EXIT.usage }))
    if (stored.length === 1) expect(restored).toBeDefined()
    else for (const { id } of stored) expect(this.printed).toMatch(new RegExp(`^${id} `, 'm'))
    if (stored.length > 1 && restored !== undefined)
      this.expectOutlivedItsCopies(restored.head.cluster, stored, address)
    if (restored === undefined) {
      this.#seen.add('refusal')
      const { id } = this.pick(stored)
      restored = await read(id)
      expect(restored.head.cluster).toBe(id)
    }
    writeFileSync(victim.path, bytes)

    const { path, head, heads, manifest } = restored
    const intact = this.filesOf(head.cluster).filter((file) => !(isDamaged && file === victim))
    expect(this.printed).toContain(`restoring ${path}`)
    const newest = [newestOf(intact), newestOf(intact.filter(({ isPartial }) => !isPartial))]
    expect(heads.map(positionOf)).toEqual(newest.filter((position) => position >= 0))
    expect(heads.map(({ cluster }) => cluster)).toEqual(heads.map(() => head.cluster))
    expect(manifest!.authority?.key).toBe(
      intact.some(({ hasCaKey }) => hasCaKey) ? `key of ${head.cluster}` : undefined,
    )
    for (const event of ['is incomplete', 'lacks group', 'lacks the key'])
      if (this.printed.includes(event)) this.#seen.add(event)
    const { family } = stored.find(({ id }) => id === head.cluster)!
    if (starts)
      this.start(successorId(head.cluster, this.nowMs, this.step / 1_000), family, address, head.index + 1_000)
  }

  expectOutlivedItsCopies(id: string, stored: readonly Cluster[], address: string): void {
    this.#seen.add('abandoned copy')
    const chosen = stored.find((cluster) => cluster.id === id)!
    const lastStepOf = (cluster: Cluster): number => Math.max(...this.filesOf(cluster.id).map(({ step }) => step))
    expect(this.printed).toContain(`Taking cluster ${id}`)
    expect(chosen.address).toBe(address)
    for (const other of stored.filter((cluster) => cluster !== chosen)) {
      expect(other.family).toBe(chosen.family)
      expect(other.address).not.toBe(address)
      expect(lastStepOf(other)).toBeLessThan(lastStepOf(chosen))
    }
  }
}

test(
  'no schedule removes a last copy, and no restore chooses among histories in silence',
  { timeout: 3_600_000 },
  async () => {
    const seen = new Set<string>()
    let world: World
    vi.spyOn(Date, 'now').mockImplementation(() => world.nowMs)
    vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((world.printed += String(text)), true))
    for (let seed = 1; seed <= rounds(10, 1_000); seed++) {
      world = new World(await fc.sample(fc.noBias(fc.nat()), { seed, numRuns: 12 * STEPS }), seen)
      try {
        world.start('first', 'first', 'production:7101', 1, seed % 3 !== 0)
        while (world.step < STEPS) await world.next()
      } catch (error) {
        throw new Error(`seed ${seed}, step ${world.step}`, { cause: error })
      } finally {
        rmSync(world.location, { recursive: true })
        vi.clearAllMocks()
      }
    }
    const events = ['abandoned copy', 'is incomplete', 'lacks group', 'lacks the key', 'refusal', 'removal']
    expect([...seen].sort()).toEqual(events)
  },
)
