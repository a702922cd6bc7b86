// Clients cannot exhaust a server's files or memory. A client beyond the limit is refused with the reason, and can
// connect later.
import type { ClientToConfig, ConfigToClient } from '@coppice/protocol'
import { wsDialer } from '@coppice/runtime'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { until } from '../../kit/index.mjs'

const OPEN_FILES = 200
const CLIENTS = 190

let cluster: Cluster

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 1, wanted: 1, configServers: 1 })
  for (const server of [...cluster.configServers, ...cluster.replicas]) {
    await server.stop()
    server.prefix = ['sh', '-c', `ulimit -n ${OPEN_FILES} && exec "$@"`, 'sh']
    await server.start()
  }
})
afterAll(() => cluster?.stop())

test.each(['replica', 'config'] as const)(
  'a %s server survives more clients than it has files, and gives the reason',
  async (kind) => {
    const db = await cluster.connect()
    await db.kv.put('before', 'v')
    const server = (kind === 'replica' ? cluster.replicas : cluster.configServers)[0]!
    const dialer = wsDialer<ClientToConfig, ConfigToClient>({ linkKind: `client-${kind}`, clusterId: () => '' })
    const refusals: string[] = []
    // One after the other: a crowd that comes at once is partly turned away before its hello.
    const links: { close(): void }[] = []
    const dial = async (): Promise<void> => {
      const link = dialer.dial(server.address)
      await new Promise<void>((resolve) => {
        link.onOpen = resolve
        link.onClose = (reason, refusal) => {
          refusals.push(`${refusal}: ${reason}`)
          resolve()
        }
      })
      links.push(link)
    }
    for (let i = 0; i < CLIENTS; i++) await dial()
    expect(refusals.length).toBeGreaterThan(0)
    expect(refusals.length).toBeLessThan(CLIENTS / 2)
    for (const refusal of refusals) expect(refusal).toMatch(/^OVERLOADED: .* limit of 200 open files/)
    await db.kv.put('meanwhile', 'v')
    // An idle client gives up its connection to the config server at some time, so others take its place now.
    await db.close()
    for (let i = 0; i < 10; i++) await dial()
    // A client reports the refusal when its timeout ends. During a stall, that can happen before the server has answered.
    const late = await until('answer to a late client', async () => {
      const code = await cluster
        .connect({ timeout: '1s' })
        .then((another) => another.kv.put('late', 'v').finally(() => another.close()))
        .then(
          () => 'accepted',
          (error: { code: string }) => error.code,
        )
      return code !== 'TIMEOUT' && code !== 'UNAVAILABLE' && code
    })
    expect(late).toBe('OVERLOADED')
    for (const link of links) link.close()
    const next = await cluster.connect()
    expect(await next.kv.get('meanwhile')).toBe('v')
    await next.close()
  },
)
