// A change of the users' CAs at a server that aborts a connection, as it does when it has dropped a CA meanwhile.
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { changeClientTrust } from '@coppice/server/internal/authority'
import { expect, onTestFinished, test } from 'vitest'
import { TestCluster } from '../kit.ts'

test.each([
  [[2], 0],
  [[2, 3], 1],
])('if a server aborts its connections %j, %i servers lack the change', async (aborted, lacking) => {
  const cluster = await TestCluster.start()
  const { credentials } = cluster.configServers[0]!
  const server = createServer(credentials.contextOptions, (request, response) => request.pipe(response))
  let connections = 0
  server.on('secureConnection', (socket) => aborted.includes(++connections) && socket.destroy())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => new Promise((resolve) => server.close(() => resolve())))
  const { state } = await cluster.getGroup()
  const only = { ...state.configServers[0]!, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }

  const { missing } = await changeClientTrust(credentials, { ...state, configServers: [only], servers: [] }, () => ({
    add: { cas: '', requiresCertificate: true },
    remove: { cas: '', requiresCertificate: false },
  }))
  expect(missing).toHaveLength(lacking)
  expect(connections).toBe(3)
})
