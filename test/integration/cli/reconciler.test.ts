// The requests with which a host grows its cluster.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HostReconciler } from '../../../packages/server/src/host/reconciler.js'

test('a host that has taken the address of a lost replica does not propose that replica as a member', async () => {
  const configServers = [1, 2, 3].map((i) => ({ id: `c${i}`, address: `h${i}:7101` }))
  const servers = [1, 2, 3, 3].map((host, i) => ({ id: `r${i + 1}`, address: `h${host}:7111` }))
  const state = { configServers, formerConfigServers: [], servers, members: ['r1', 'r2'], wanted: 3, adminResults: [] }
  const admin = {
    getGroup: async () => ({ state }),
    status: async (address: string) => servers.findLast((server) => server.address === address),
    reconfigure: vi.fn(async (_to: string[]) => ({ ok: true })),
  }
  const machine = { configServer: configServers[2], configServers, settled: false }
  const dir = mkdtempSync(join(tmpdir(), 'coppice-reconciler-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const reconciler = new HostReconciler(dir, machine as never, { runsConfigServer: true } as never, admin as never)
  onTestFinished(() => reconciler.stop())
  reconciler.start()
  await expect.poll(() => admin.reconfigure).toHaveBeenCalled()
  expect(admin.reconfigure.mock.calls[0]![0]).toEqual(['r1', 'r2', 'r4'])
})
