// Two instances of the example service, installed from the tarball, run through a failover, an outage and SIGTERM.
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { compileService, startService } from '../support/example-service.ts'
import { ForeignProject } from '../support/foreign-project.ts'
import { commandsOf, follow, INSTALL_MS } from '../support/tarball.ts'

const OUTAGE_MS = 60_000

test('the example service outlasts a failover and an outage, and exits with 0', { timeout: INSTALL_MS }, async () => {
  const project = new ForeignProject()
  onTestFinished(() => project.remove())
  project.write('package.json', '{}')
  await follow(project, commandsOf('README.md', 'npm install'))
  await compileService(project)
  const cluster = await Cluster.start({
    replicas: 3,
    command: join(project.dir, 'node_modules/coppice/bin/coppice.js'),
  })
  onTestFinished(() => cluster.stop())
  const url = `coppice://${cluster.addresses.join(',')}`
  const services = await Promise.all([startService(project, url), startService(project, url)])
  type Service = (typeof services)[number]

  const digestsOf = (service: Service) => service.output().match(/^digest \d+$/gm) ?? []
  const numbers: number[] = []
  /** Every instance answers, and one of them runs a further job. Returns that one. */
  async function working(running: readonly Service[]): Promise<Service> {
    const before = running.map((each) => digestsOf(each).length)
    for (const { number } of await Promise.all(running.map((each) => each.report()))) numbers.push(number)
    const leader = () => running.find((each, i) => digestsOf(each).length > before[i]!)
    await expect.poll(leader, { timeout: 60_000 }).toBeDefined()
    return leader()!
  }
  await working(services)

  await (await cluster.primary()).kill()
  await working(services)

  await Promise.all(cluster.processes.map((server) => server.kill()))
  const outage = sleep(OUTAGE_MS)
  for (const service of services) await expect.poll(async () => (await service.request()).text()).toContain('failFast')
  await outage
  await Promise.all(cluster.processes.map((server) => server.start()))
  const peers = services.map(({ address }) => address).sort()
  for (const service of services) await expect.poll(service.report, { timeout: 60_000 }).toMatchObject({ peers })
  const leader = await working(services)

  const db = await cluster.connect()
  const { token } = (await db.leader('digests'))!
  const other = services.find((each) => each !== leader)!
  expect(await leader.terminate()).toBe(0)
  // The leader has resigned, so its successor need not wait for a ttl.
  expect((await db.leader('digests'))?.token).not.toBe(token)
  await working([other])
  expect(await other.terminate()).toBe(0)

  expect([await db.leader('digests'), await db.kv.count({ prefix: 'services/' })]).toEqual([undefined, 0])
  for (const done of [services.flatMap(digestsOf), numbers]) expect(new Set<unknown>(done).size).toBe(done.length)
})
