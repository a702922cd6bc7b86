// The requests with which a host grows its cluster.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { withCandidate } from '../../../packages/server/src/core/learned.ts'
import { readLearned } from '../../../packages/server/src/host/learned-servers.ts'
import { HostReconciler } from '../../../packages/server/src/host/reconciler.ts'

test('a host that has taken the address of a lost replica does not propose that replica as a member', async () => {
  const configServers = [1, 2, 3].map((i) => ({ id: `c${i}`, address: `h${i}:7101` }))
  const servers = [1, 2, 3, 3].map((host, i) => ({ id: `r${i + 1}`, address: `h${host}:7111` }))
  const state = { configServers, formerConfigServers: [], servers, members: ['r1', 'r2'], wanted: 3, adminResults: [] }
  const admin = {
    getGroup: async () => ({ state }),
    status: async (address: string) => servers.findLast((server) => server.address === address),
    reconfigure: vi.fn(async (_to: string[]) => ({ ok: true })),
  }
  const machine = { configServer: configServers[2], replica: servers[3], configServers, settled: false }
  const dir = mkdtempSync(join(tmpdir(), 'coppice-reconciler-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const reconciler = new HostReconciler(dir, machine as never, { runsConfigServer: true } as never, admin as never)
  onTestFinished(() => reconciler.stop())
  reconciler.start()
  await expect.poll(() => admin.reconfigure).toHaveBeenCalled()
  expect(admin.reconfigure.mock.calls[0]![0]).toEqual(['r1', 'r2', 'r4'])
})

test('a host that stops after its request for a vote starts its config server again, unless it was not needed', async () => {
  const [c1, c2, c3, c4] = [1, 2, 3, 4].map((i) => ({ id: `c${i}`, address: `h${i}:7101` }))
  const servers = [1, 2, 3, 4].map((i) => ({ id: `r${i}`, address: `h${i}:7111` }))
  const state = {
    configServers: [c1, c2],
    formerConfigServers: [],
    servers,
    members: ['r1'],
    size: 3,
    adminResults: [],
  }
  const machine = { configServer: c3, replica: servers[2], configServers: [c1, c2], settled: false } as never
  const dir = mkdtempSync(join(tmpdir(), 'coppice-reconciler-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const listAtStart = () => withCandidate(machine, readLearned(dir)).configServers
  const listsAtRequests: unknown[] = []
  const admin = {
    getGroup: async () => ({ state }),
    changeConfigServers: async () => {
      listsAtRequests.push(listAtStart())
      state.configServers = [c1, c2, c4]
      return { ok: false, message: 'another host came first' }
    },
  }
  const stopConfigServer = vi.fn()
  const reconciler = new HostReconciler(
    dir,
    machine,
    { runsConfigServer: true, stopConfigServer } as never,
    admin as never,
  )
  onTestFinished(() => reconciler.stop())
  expect(listAtStart()).toEqual([c1, c2])
  reconciler.start()
  await expect.poll(() => stopConfigServer, { timeout: 30_000 }).toHaveBeenCalled()
  expect(listsAtRequests).toEqual([[c1, c2, c3]])
  expect(listAtStart()).toEqual([c1, c2])
})
