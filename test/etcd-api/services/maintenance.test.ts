// The answers of the Maintenance service and of the probes that depend on a full disk or on a large backup file.
import { readFileSync } from 'node:fs'
import { Duplex } from 'node:stream'
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import type { Route } from '@coppice/runtime/server'
import { expect, test } from 'vitest'
import { healthRoute } from '../../../packages/etcd-api/src/probes.ts'
import { METHODS } from '../../../packages/etcd-api/src/services/index.ts'
import { numericId } from '../../../packages/etcd-api/src/services/members.ts'
import type { Call, StreamingMethod, UnaryMethod } from '../../../packages/etcd-api/src/services/method.ts'
import { LIVE_ROUTES, readyRoutes } from '../../../packages/monitoring/src/routes/health.ts'

const methodOf = (name: string) =>
  METHODS.find((each) => each.name === `/etcdserverpb.Maintenance/${name}`) as UnaryMethod & StreamingMethod

function callWith(access: object): Call {
  const store = { clerk: {}, status: async () => ({ revision: 1, nextIndex: 2, sizeBytes: 0 }) }
  const gateway = {
    access: { id: 'r1', authMode: () => 'open', isStandby: () => false, audit: () => undefined, ...access },
    leader: { isReachable: async () => true },
    group: { learn: () => undefined, configuration: async () => undefined },
    header: () => ({}),
    version: '3.7.1',
  }
  return { gateway, token: '', withStore: (work: (store: object) => unknown) => work(store) } as unknown as Call
}

/** A connection to a config leader with this view of the group. */
function leaderWith(main: object): Duplex {
  const none = { up: [], down: [] }
  const liveness = {
    leader: 'c1',
    configServers: none,
    groups: { main: { ...none, wanted: 2, eligible: [], ...main } },
  }
  const body = JSON.stringify({ atMs: 0, config: { isLeader: 1, groups: {}, endedGroups: [], liveness } })
  return new Duplex({
    read: () => undefined,
    write(_request, _encoding, done) {
      this.push(`HTTP/1.1 200 OK\r\ncontent-length: ${body.length}\r\n\r\n${body}`)
      done()
    },
  })
}

test.each([
  ['the full member', async () => leaderWith({ members: ['r1', 'r2'], full: ['r2', 'spare'] }), numericId('r2')],
  ['no member without a config leader', () => Promise.reject(new Error('refused')), 0n],
])('Alarm and Status report NOSPACE only while the group refuses writes, and name %s', async (_, connect, memberId) => {
  const stats = { refusesForRoom: 1, freeDiskBytes: 0 }
  const call = callWith({ stats: () => stats, group: 'main', configServers: () => ['leader:7101'], connect })
  // The types of alarms are NONE, which selects all, NOSPACE and CORRUPT.
  const ask = () =>
    Promise.all([
      ...[0, 1, 2].map((alarm) => methodOf('Alarm').unary(call, { action: 0, alarm })),
      methodOf('Status').unary(call, {}),
    ])
  const [full, none] = [{ alarms: [{ memberId, alarm: 1 }] }, { alarms: [] }]
  expect(await ask()).toMatchObject([full, full, none, { errors: [`memberID:${memberId} alarm:NOSPACE `] }])
  stats.refusesForRoom = 0
  expect(await ask()).toMatchObject([none, none, none, { errors: [] }])
})

test('the status of an empty store has a size, and a quota that is the size plus the usable space', async () => {
  const statusWith = (freeDiskBytes: number) =>
    methodOf('Status').unary(callWith({ stats: () => ({ freeDiskBytes }) }), {})
  const versions = { version: '3.7.1', storageVersion: '3.7.0', downgradeInfo: {} }
  expect(await statusWith(0)).toMatchObject({ ...versions, dbSize: 4_096, dbSizeInUse: 4_096, dbSizeQuota: 4_096 })
  expect(await statusWith(FREE_DISK_WATERMARK_BYTES + 1_000)).toMatchObject({ dbSizeQuota: 5_096 })
})

test.each([
  ['', 'ALARM NOSPACE'],
  ['?serializable=true', 'ALARM NOSPACE'],
  ['?exclude=CORRUPT', 'ALARM NOSPACE'],
  ['?exclude=CORRUPT&exclude=NOSPACE', 'no lease'],
  ['?exclude=NOSPACE&serializable=true', ''],
])('/health%s at a full replica that is cut off reports "%s"', async (query, reason) => {
  const access = { stats: () => ({ refusesForRoom: 1 }), whyNotReady: async () => 'no lease' }
  const body = `${JSON.stringify({ health: String(reason === ''), reason })}\n`
  expect(await answerOf(healthRoute(access as never), `/health${query}`)).toEqual([reason === '' ? 200 : 503, body])
})

test('the probes of the chart and of the image pass on a full disk', async () => {
  const server = {
    role: 'replica',
    figures: () => ({ replica: { isMember: 1, refusesForRoom: 1 } }),
    whyNotReady: async () => undefined,
  } as never
  const routes = new Map([...LIVE_ROUTES, ...readyRoutes(server, () => [server])])
  const files = ['helm/coppice/templates/_pod.tpl', 'alive.mjs']
  const text = files.map((file) => readFileSync(new URL(`../../../deploy/${file}`, import.meta.url), 'utf8')).join()
  const paths = [...text.matchAll(/(?:httpGet: \{ path: '?|\$\{address\})(\/[\w?=&]+)/g)].map(([, path]) => path!)
  expect(paths).toHaveLength(4)
  for (const path of paths) expect(await answerOf(routes.get(path.split('?')[0]!)!, path)).toEqual([200, 'ok\n'])
})

async function answerOf(route: Route, path: string): Promise<unknown[]> {
  const answer: unknown[] = []
  const response = { writeHead: (status: number) => ({ end: (body: string) => answer.push(status, body) }) }
  await route.answer({ response, url: new URL(path, 'http://replica') } as never)
  return answer
}

test("a snapshot's remaining bytes are a lower bound, which is 0 only in the last response", async () => {
  async function* backup() {
    for (const length of [512, 600 * 1024, 1024]) yield new Uint8Array(length)
  }
  const sent: { blob: Uint8Array; remainingBytes?: number }[] = []
  const send = async (response: object) => void sent.push(response as (typeof sent)[number])
  await methodOf('Snapshot').stream(callWith({ backup }), undefined as never, send, undefined as never)
  let left = 512 + 601 * 1024 + 32
  for (const { blob, remainingBytes = 0 } of sent) {
    left -= blob.length
    expect(remainingBytes).toBeLessThanOrEqual(left)
    expect(remainingBytes === 0).toBe(left === 0)
  }
  expect(left).toBe(0)
})
