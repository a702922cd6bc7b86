// The services of deploy/compose.yaml, in the image of deploy/Containerfile. Each runs the file's own entry point on its
// volumes, in a network namespace of its own.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { until, within } from '../../kit/index.mjs'
import { Network } from '../../kit/network.mjs'
import { REPOSITORY } from '../support/foreign-project.ts'
import { installedFromNpm } from '../support/runtimes.ts'
import { INSTALL_MS, packed } from '../support/tarball.ts'
import { RELEASES, unpackPackages } from '../../released/archive.mjs'
import { canBuildImages, Container, ImageStore } from './images.ts'

interface Service {
  readonly image: string
  readonly hostname: string
  readonly entrypoint: readonly string[]
  readonly volumes: readonly string[]
  readonly stop_grace_period: string
}
interface Status {
  readonly primary: string
  readonly members: readonly string[]
  readonly unreachable: readonly string[]
  readonly problems: readonly string[]
  readonly processes: readonly { readonly id: string; readonly address: string }[]
}

const NAMES = ['one', 'two', 'three']
const SLOW = { timeout: INSTALL_MS }
const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'))

describe.skipIf(!canBuildImages)('the hosts of compose.yaml', () => {
  let store: ImageStore
  let network: Network
  let services: Record<string, Service>
  let volumeDir: string
  const containers = new Map<string, Container>()

  beforeAll(async () => {
    store = new ImageStore()
    network = Network.create(NAMES.length)!
    const { parse } = createRequire(import.meta.url)(join(await installedFromNpm('yaml', '2.9.1'), 'yaml'))
    ;({ services } = parse(readFileSync(join(REPOSITORY, 'deploy/compose.yaml'), 'utf8'), { merge: true }))
    await store.makeBase()
    await store.build(services['one']!.image, (await packed()).clone, 'repository')
  }, 2 * INSTALL_MS)
  afterEach(({ task }) => {
    if (task.result?.state === 'fail')
      for (const [name, { log }] of containers) console.log(`${name}:\n${log.slice(-4_000)}`)
  })
  afterAll(async () => {
    for (const container of containers.values()) await container.kill()
    network.remove()
    await store.remove()
  }, INSTALL_MS)

  /** Replaces the container of a service with a new one. */
  async function up(name: string, image = services[name]!.image): Promise<void> {
    await containers.get(name)?.kill()
    const { hostname, volumes, entrypoint } = services[name]!
    const container = await Container.create(store, {
      image,
      hostname,
      network: network.on(NAMES.indexOf(name) + 1),
      hosts: NAMES.map((each, i) => `${each}:${network.addressOf(i + 1)}`),
      volumes: new Map(volumes.map((each) => each.split(':')).map(([dir, path]) => [path!, join(volumeDir, dir!)])),
    })
    containers.set(name, container)
    container.start(entrypoint.map((word) => word.replaceAll('$$', () => '$')))
  }

  async function upWithNewVolumes(image?: string): Promise<void> {
    for (const container of containers.values()) await container.kill()
    volumeDir = mkdtempSync(join(store.dir, 'volumes-'))
    for (const name of NAMES) await up(name, image)
    await untilWhole()
  }

  const stop = (name: string) =>
    within(`end of ${name}`, containers.get(name)!.stop(), 1_000 * parseInt(services[name]!.stop_grace_period))

  async function coppice(name: string, ...args: string[]): Promise<string> {
    const { code, out, err } = await containers.get(name)!.exec('coppice', ...args, '--timeout', '60s')
    expect(code, err).toBe(0)
    return out
  }

  const status = async (): Promise<Status> => JSON.parse(await coppice('one', 'status', '-o', 'json'))
  const hostOf = ({ processes }: Status, id: string) => processes.find((each) => each.id === id)!.address.split(':')[0]!

  /** Waits for three members and three config servers, of which none has a problem. */
  function untilWhole(): Promise<Status> {
    const whole = async () => {
      const now = await status()
      expect([now.members.length, now.processes.length, now.unreachable, now.problems]).toEqual([3, 6, [], []])
      return now
    }
    const ends = [...containers.values()].map(async ({ ended }) => Promise.reject(new Error((await ended).err)))
    return Promise.race([until('whole cluster', whole, 240_000), ...ends])
  }

  test('form a secured cluster as an unprivileged user, and pass the health check', SLOW, async () => {
    await upWithNewVolumes()
    for (const container of containers.values()) expect(await container.checkHealth()).toMatchObject({ code: 0 })
    for (const { log } of containers.values()) expect(log).not.toMatch(/cop_|#join-/)
    expect(await containers.get('two')!.exec('id', '-un')).toMatchObject({ out: 'coppice\n' })
    expect(await coppice('one', 'token', 'create', 'app', '--scope', 'read,write,lock')).toMatch(/^cop_/)
    await coppice('two', 'kv', 'put', 'greeting', 'hello')
  })

  test('fail over when the container of the primary is killed, which fails its health check', SLOW, async () => {
    const before = await status()
    const lost = hostOf(before, before.primary)
    const other = NAMES.find((name) => name !== lost)!
    await containers.get(lost)!.kill()
    await coppice(other, 'kv', 'put', 'during', 'the failure')
    expect(await containers.get(lost)!.checkHealth()).toMatchObject({ code: 1 })
    await up(lost)
    await untilWhole()
    expect(await coppice(lost, 'kv', 'get', 'during')).toBe('the failure')
  })

  test('end in order after SIGTERM, and the last one is healthy without a quorum', SLOW, async () => {
    for (const name of ['one', 'two']) expect(await stop(name)).toBe(0)
    expect(await containers.get('three')!.checkHealth()).toMatchObject({ code: 0 })
    expect(await stop('three')).toBe(0)
    for (const name of NAMES) await up(name)
    await untilWhole()
    expect(await coppice('three', 'kv', 'get', 'greeting')).toBe('hello')
  })

  // This host creates the cluster at its first start, and must not create another.
  test('let the first host join as a new one when it has lost its volume', SLOW, async () => {
    const before = await status()
    const former = before.processes.map(({ id }) => id).filter((id) => hostOf(before, id) === 'one')
    await containers.get('one')!.kill()
    rmSync(join(volumeDir, 'one'), { recursive: true })
    await up('one')
    await until(
      'new member',
      async () => {
        const { members } = await status()
        return members.length === 3 && !members.some((id) => former.includes(id))
      },
      240_000,
    )
    await coppice('two', 'host', 'remove', ...former)
    await untilWhole()
    expect(await coppice('one', 'kv', 'get', 'greeting')).toBe('hello')
  })

  test("continue with the data of the last release's image", SLOW, async () => {
    const context = join(store.dir, 'released')
    const installed = unpackPackages(join(store.dir, 'packages'), RELEASES.at(-1)!)
    cpSync(join(REPOSITORY, 'deploy'), join(context, 'deploy'), { recursive: true })
    mkdirSync(join(context, 'tarballs'))
    execFileSync('tar', ['-czf', join(context, 'tarballs/coppice.tgz'), '-C', installed, 'coppice'])
    await store.build('released', context, 'tarballs')
    await upWithNewVolumes('released')
    expect(await coppice('one', '--version')).toBe(`${RELEASES.at(-1)}\n`)
    await coppice('one', 'kv', 'put', 'kept', 'yes')

    expect(await Promise.all(NAMES.map(stop))).toEqual([0, 0, 0])
    for (const name of NAMES) await up(name)
    await untilWhole()
    expect(await coppice('one', '--version')).toBe(`${version}\n`)
    expect(await coppice('three', 'kv', 'get', 'kept')).toBe('yes')
  })
})
