// A client whose URL leads to a cluster and to its successor leaves the old cluster, and sends it the successor's notices.
import { createServer, connect, type Socket } from 'node:net'
import { once } from 'node:events'
import type { ClientToConfig, ConfigToClient } from '@coppice/protocol'
import { ClusterChoice, wsDialer } from '@coppice/runtime'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../../kit/index.mjs'
import { Inbox, startConfigWire, stopAllWires } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

const [OLD, NEW] = ['a', 'a~2']
const NOTICES = '["the notice of a~2"]'
const NEVER_MS = 3_000_000

async function startServer(id: string, clusterId: string, listen?: string) {
  const notices = new Inbox<string>()
  const succession = {
    forClients: clusterId === NEW ? NOTICES : undefined,
    fromClient: async (json: string) => notices.push(json),
  }
  return { ...(await startConfigWire(id, { clusterId, succession, ...(listen && { listen }) })), notices }
}

/** Returns a function that opens a link of one client, and returns the link's events. */
function newClient(seeds: string[], timing: { choiceMs: number; firstSurveyMs: number }) {
  const choice = new ClusterChoice(seeds, undefined, undefined, { probeMs: NEVER_MS, ...timing })
  const dialer = wsDialer<ClientToConfig, ConfigToClient>({
    linkKind: 'client-config',
    clusterId: () => choice.id,
    onClusterId: choice.onClusterId,
    choice,
  })
  return (address: string): Inbox<string> => {
    const events = new Inbox<string>()
    const link = dialer.dial(address)
    link.onOpen = () => events.push('open')
    link.onClose = (_, refusal) => events.push(refusal ?? 'lost')
    onTestFinished(() => link.close())
    return events
  }
}

/** An address that accepts connections, and forwards them only when the test says so. */
async function startGate() {
  const accepted = new Inbox<Socket>()
  const server = createServer((socket) => accepted.push(socket.on('error', () => undefined)))
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void (server.close(), accepted.all.forEach((socket) => socket.destroy())))
  return { address: `127.0.0.1:${port}`, accepted }
}

test('a new client takes the successor, although the old cluster answers first', async () => {
  const [old, successor] = [await startServer('c1', OLD), await startServer('c2', NEW)]
  const dial = newClient([old.address, successor.address], { choiceMs: NEVER_MS, firstSurveyMs: NEVER_MS })
  expect(await dial(old.address).next()).toBe('WRONG_CLUSTER')
  expect(await old.notices.next()).toBe(NOTICES)
  expect(await dial(successor.address).next()).toBe('open')
})

test('a successor that answers after the choice ends the links to the old cluster, and no new one opens', async () => {
  const [old, successor, gate] = [await startServer('c1', OLD), await startServer('c2', NEW), await startGate()]
  const dial = newClient([old.address, gate.address], { choiceMs: 1, firstSurveyMs: NEVER_MS })
  const events = dial(old.address)
  expect(await events.next()).toBe('open')
  const socket = await gate.accepted.next()
  const upstream = connect(Number(successor.address.split(':')[1]), '127.0.0.1').on('error', () => undefined)
  socket.pipe(upstream).pipe(socket)
  expect(await events.next()).toBe('WRONG_CLUSTER')
  expect(await old.notices.next()).toBe(NOTICES)
  // The client's sessions belong to the old cluster, so it must not continue with the successor either.
  for (const { address } of [old, successor]) expect(await dial(address).next()).toBe('WRONG_CLUSTER')
})

test('a client that has lost a server finds the successor that later starts at its address', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const [old, survivor] = [await startServer('c1', OLD), await startServer('c2', OLD, address)]
  const dial = newClient([old.address, address], { choiceMs: NEVER_MS, firstSurveyMs: 10 })
  const [kept, lost] = [dial(old.address), dial(address)]
  expect([await kept.next(), await lost.next()]).toEqual(['open', 'open'])
  await survivor.wire.close()
  expect(await lost.next()).toBe('lost')
  await startServer('c2', NEW, address)
  expect(await kept.next()).toBe('WRONG_CLUSTER')
  expect(await old.notices.next()).toBe(NOTICES)
})

test('a client without links leaves no probe open', async () => {
  const [old, gate] = [await startServer('c1', OLD), await startGate()]
  const events = newClient([old.address, gate.address], { choiceMs: 1, firstSurveyMs: NEVER_MS })(old.address)
  expect(await events.next()).toBe('open')
  const probe = (await gate.accepted.next()).resume()
  await Promise.all([new Promise((resolve) => probe.once('close', resolve)), old.wire.close()])
  expect(await events.next()).toBe('lost')
})
