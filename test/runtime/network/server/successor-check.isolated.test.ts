// Which notices fence a server, over real TLS connections between servers in this process.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Signed, SuccessionNotice } from '@coppice/protocol'
import type { Credentials } from '@coppice/runtime'
import { askSuccession, fenceOf, secureTransport, signStatement } from '@coppice/runtime/server'
import { readSuccession, SuccessorCheck, writeSuccession } from '@coppice/runtime/server'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { TestCa } from '../../support/tls-kit.ts'

const NOWHERE = '127.0.0.1:1'
let oldCa: TestCa
let newCa: TestCa
beforeAll(async () => void ([oldCa, newCa] = await Promise.all([TestCa.create('old'), TestCa.create('new')])))

async function startServer(clusterId: string, ca: TestCa, notices: Signed[] = []) {
  const dataDir = mkdtempSync(join(tmpdir(), 'coppice-succession-'))
  writeSuccession(dataDir, { notices })
  const credentials = await ca.credentials('one/config/c1')
  const transport = secureTransport(credentials)
  const peers: string[] = []
  const halts: string[] = []
  const check = new SuccessorCheck({
    dataDir,
    transport,
    clusterId: () => clusterId,
    peers: () => peers,
    announces: true,
    logger: { warn: () => undefined },
    halt: (reason) => halts.push(reason),
  })
  const listener = await transport.listen('127.0.0.1:0', () => undefined, undefined, check.requests)
  onTestFinished(async () => {
    await listener.close()
    rmSync(dataDir, { recursive: true })
  })
  const isFenced = (): boolean => fenceOf(dataDir) !== undefined && halts.length === 1
  return { address: listener.address, dataDir, check, peers, transport, isFenced }
}

function noticeBy(signer: Credentials | undefined, more: Partial<SuccessionNotice> = {}): Signed {
  const notice = { clusterId: 'a~2', replaces: 'a', by: 'recovery', address: NOWHERE, forks: {}, ...more }
  return signStatement(JSON.stringify(notice), signer)
}

test('a server obeys only a notice that a server of its own CA and cluster has signed', async () => {
  const server = await startServer('a', oldCa)
  const genuine = noticeBy(await oldCa.credentials('one/replica/r2'))
  for (const notice of [
    noticeBy(undefined),
    noticeBy(await newCa.credentials('one/replica/r2')),
    noticeBy(await oldCa.credentials('two/replica/r2')),
    noticeBy(await oldCa.credentials('one/client/shop')),
    noticeBy(await oldCa.credentials('one/replica/r2'), { clusterId: 'b~2', replaces: 'b' }),
    { ...genuine, body: genuine.body.replace('a~2', 'a~3') },
    { ...genuine, chain: 'no certificate' },
  ])
    await server.check.fromClient(JSON.stringify([notice]))
  await server.check.fromClient('no JSON')
  expect(server.isFenced()).toBe(false)
  await server.check.fromClient(JSON.stringify([genuine]))
  expect(server.isFenced()).toBe(true)
})

test('a rehearsal fences nothing: neither a restore elsewhere, nor a recovery of a copy in another network', async () => {
  const [server, peer] = await Promise.all([startServer('a', oldCa), startServer('a', oldCa)])
  server.peers.push(peer.address)
  const signer = await oldCa.credentials('one/replica/r2')
  const copies = [noticeBy(signer, { by: 'restore' }), noticeBy(signer, { address: peer.address })]
  for (const notice of copies) await server.check.fromClient(JSON.stringify([notice]))
  expect(server.isFenced()).toBe(false)
})

test('an old server is fenced by a successor that has dropped their common CA, and can still report to it', async () => {
  const oldReplica = await oldCa.credentials('one/replica/r1')
  const successor = await startServer('a~2', newCa, [noticeBy(oldReplica)])
  const old = await startServer('a', oldCa)
  await old.check.onRefused({ code: 'NOT_PROVED', address: successor.address })
  expect([old.isFenced(), successor.isFenced()]).toEqual([true, false])

  const report = { clusterId: 'a', id: 'r1', address: NOWHERE, writes: 20 }
  const send = (signer: Credentials | undefined, more = {}) => {
    const question = { clusterId: 'a', notices: [], report: signStatement(JSON.stringify(report), signer), ...more }
    return askSuccession(successor.address, question, old.transport.connect!, 30_000)
  }
  expect([await send(undefined), successor.check.stranded]).toEqual([undefined, []])
  expect(await send(oldReplica)).not.toHaveProperty('addresses')
  await send(oldReplica, { dismiss: true })
  expect(successor.check.stranded).toEqual([report])
})

test('a dropped CA cannot fence the cluster that has dropped it', async () => {
  const server = await startServer('a~2', newCa)
  const thief = await startServer('a~3', oldCa, [
    noticeBy(await oldCa.credentials('one/replica/r1'), { clusterId: 'a~3' }),
  ])
  server.peers.push(thief.address)
  await server.check.ask(thief.address)
  expect(server.isFenced()).toBe(false)
})

test.each([
  ['all former addresses', ['a:1', 'b:1', 'c:1'], []],
  ['only its own former host if it is a lone survivor', ['a:1'], ['b:1', 'd:2']],
])('a relocated cluster forgets %s', async (_, left, kept) => {
  const { dataDir, check } = await startServer('a~2', oldCa)
  writeSuccession(dataDir, { formerAddresses: ['a:1', 'a:2', 'b:1', 'd:2'] })
  check.onRelocated(left.map((address) => ({ address })))
  expect(readSuccession(dataDir).formerAddresses).toEqual(kept)
})
