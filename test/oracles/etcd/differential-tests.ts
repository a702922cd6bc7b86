// Coppice and etcd 3.5 get the same random requests, over each protocol, and must answer alike.
// ETCD_REQUESTS and ETCD_SEED choose a longer or another run.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'
import { grpcClient, jsonClient } from './clients.mjs'
import { compareWithEtcd } from './differential.mjs'
import { Cluster } from '../../kit/cluster.ts'
import { findEtcd35, NO_ETCD_35, startEtcd } from '../../kit/servers.mjs'
import { RandomUsers } from './random-users.mjs'
import { addRoot, startSecured } from '../../system/support/secured-kit.ts'

const program = findEtcd35()
const firstSeed = Number(process.env['ETCD_SEED'] ?? 1)

export function testAgainstEtcd(defaultRequests: number): void {
  const requests = Number(process.env['ETCD_REQUESTS'] ?? defaultRequests)
  for (const [protocol, connect] of Object.entries({ json: jsonClient, grpc: grpcClient })) {
    test(
      `random requests over ${protocol} are answered as by etcd`,
      { timeout: 120_000 + 100 * requests },
      async ({ skip }) => {
        skip(program === undefined, NO_ETCD_35)
        const server = await startEtcd(1, { program })
        onTestFinished(server.close)
        const cluster = await startEmbedded({ listen: true })
        onTestFinished(() => cluster.close())
        const { members, servers } = (await cluster.connect()).clerk.configuration!
        const etcd = connect(server.addresses[0])
        const replicas = members.map((id) => connect(servers.find((each) => each.id === id)!.address))
        onTestFinished(() => [etcd, ...replicas].forEach((client) => client.close()))
        const outcome = await compareWithEtcd({ etcd, replicas, firstSeed, requests })
        expect(outcome.differences.map((each) => JSON.stringify(each))).toEqual([])
        expect(outcome.requests).toBeGreaterThanOrEqual(requests)
        expect(outcome.events).toBeGreaterThan(requests / 10)
        expect(outcome.errors).toBeLessThan(requests / 3)
      },
    )

    test(
      `random users, roles and ranges over ${protocol} are answered as by etcd`,
      { timeout: 120_000 + 100 * requests },
      async ({ skip }) => {
        skip(program === undefined, NO_ETCD_35)
        const server = await startEtcd(1, { program })
        onTestFinished(server.close)
        const cluster = await startSecured()
        onTestFinished(cluster.close)
        const etcd = connect(server.addresses[0])
        const replicas = cluster.addresses.slice(0, 3).map((address) => connect(address, { tls: cluster.tls }))
        onTestFinished(() => [etcd, ...replicas].forEach((client) => client.close()))
        const users = new RandomUsers(firstSeed + Number(protocol === 'grpc'), (await etcd.call('status', {})).version)
        await Promise.all([addRoot(etcd), addRoot(replicas[1]!, cluster.adminToken)])
        const clients = await users.logIn(etcd, replicas)
        const outcome = await compareWithEtcd({ ...clients, firstSeed, requests: requests / 4 }, users)
        expect(outcome.differences.map((each) => JSON.stringify(each))).toEqual([])
        expect(Math.min(users.counts.allowed, users.counts.denied)).toBeGreaterThan(outcome.requests / 20)
      },
    )
  }

  test(
    'random requests for values on disk, behind a tiny cache, are answered as by etcd',
    { timeout: 120_000 + 100 * requests },
    async ({ skip }) => {
      skip(program === undefined, NO_ETCD_35)
      const server = await startEtcd(1, { program })
      onTestFinished(server.close)
      const cluster = await Cluster.start({
        configServers: 1,
        replicas: 2,
        wanted: 2,
        replicaFlags: ['--value-cache', '2KiB'],
      })
      onTestFinished(() => cluster.stop())
      const etcd = grpcClient(server.addresses[0])
      const replicas = cluster.replicas.map(({ address }) => grpcClient(address))
      onTestFinished(() => [etcd, ...replicas].forEach((client) => client.close()))
      const outcome = await compareWithEtcd({ etcd, replicas, firstSeed, requests: requests / 2, hasLargeValues: true })
      expect(outcome.differences.map((each) => JSON.stringify(each))).toEqual([])
      for (const { dataDir } of cluster.replicas) expect(readdirSync(join(dataDir, 'values'))).not.toEqual([])
    },
  )
}
