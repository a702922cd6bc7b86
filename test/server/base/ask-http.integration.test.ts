// The command's HTTP requests to a server that responds late or never.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { messageOf } from '@coppice/server/internal/base'
import { expect, onTestFinished, test } from 'vitest'
import { askRoute } from '../../../packages/server/src/base/ask-http.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import { groupsAt } from '../../../packages/cli/src/groups/ask-groups.ts'

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(async () => {
    server.close().closeAllConnections()
    await once(server, 'close')
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

test.each<[string, RequestListener]>([
  ['no response', () => undefined],
  ['half a response', (_, response) => void response.write('[')],
])('a request that gets %s is reported as timed out, and not as interrupted', async (_, listener) => {
  const message = await askRoute(await serve(listener), '/groups', {}, { withinMs: 200 }).catch(messageOf)
  expect(message).toBe('the request timed out after 0.2 s')
})

test('a request about groups waits longer than its 5 s if --timeout says so', async () => {
  const address = await serve((_, response) => void setTimeout(() => response.end('[]'), 5_500))
  const settings = settingsOf({ config: address, timeout: '1m' }, {})
  expect(await groupsAt(settings, { id: 'r1', address })).toEqual([])
})

test('an invalid reply ends a command with a message that names the server and the field', async () => {
  const address = await serve((_, response) => void response.end('[{"group":1}]'))
  const message = await groupsAt(settingsOf({ config: address }, {}), { id: 'r1', address }).catch(messageOf)
  expect(message).toMatch(/^r1: the reply to \/groups is not valid \(0\.group: [^\n]*$/)
})
