// A cluster whose certificates change all the time, and whose CA is replaced, while clients come and
// go and work: none of their calls fails. All servers run in this process, over real TLS.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  askServer,
  Authority,
  keepCertificates,
  newRequest,
  replaceAuthority,
  shownCertificate,
} from '@coppice/server/authority'
import { connectAdmin } from '@coppice/clerk'
import { Credentials, secureDial } from '@coppice/runtime'
import { createLogger, secureTransport } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { connect } from '@coppice/vkv'
import { startVkvReplica } from '@coppice/vkv/server'
import { afterEach, expect, test } from 'vitest'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, pause, rounds } from '../../kit/index.mjs'

const RENEWALS = rounds(60, 1_000)
/** The host may be busy with other tests. */
const PATIENT = { timeout: '60s' }

const ending: (() => unknown)[] = []
afterEach(async () => {
  for (const end of ending.splice(0).reverse()) await end()
})

interface Server {
  readonly id: string
  readonly role: 'config' | 'replica'
  readonly address: string
  readonly credentials: Credentials
}

/** Three config servers and three replicas. */
async function startCluster(): Promise<Server[]> {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-certificates-'))
  const authority = await Authority.create(join(dir, 'c1'), 'shop')
  const servers = await Promise.all(
    ['c1', 'c2', 'c3', 'r1', 'r2', 'r3'].map(async (id) => {
      const role = id.startsWith('c') ? ('config' as const) : ('replica' as const)
      const { key, request } = await newRequest()
      const chain = await authority.issue(request, { role, id }, ['127.0.0.1'])
      // Clients without a token are served, too.
      const credentials = Credentials.write(join(dir, id), { key, chain, roots: authority.roots, authMode: 'both' })
      return { id, role, address: await freeAddress(), credentials }
    }),
  )
  const configServers = servers.filter(({ role }) => role === 'config').map(({ id, address }) => ({ id, address }))
  const addresses = configServers.map(({ address }) => address)
  for (const { id, role, address, credentials } of servers) {
    const admin = connectAdmin(addresses, PATIENT, secureDial({ credentials }))
    const kept = await keepCertificates({
      dataDir: join(dir, id),
      credentials,
      cluster: admin,
      configServers: () => addresses,
      log: () => undefined,
    })
    const common = {
      id,
      dataDir: join(dir, id),
      listen: address,
      logger: createLogger({ id, role, level: 'error' }),
      transport: secureTransport(credentials, { requests: kept.requests }),
    }
    const running =
      role === 'config'
        ? await startConfigServer({ ...common, peers: configServers })
        : await startVkvReplica({ ...common, group: 'main', configServers })
    ending.push(async () => {
      kept.close()
      admin.close()
      await running.stop()
    })
  }
  return servers
}

test('no call fails while certificates are renewed and the CA is replaced', { timeout: 600_000 }, async () => {
  const servers = await startCluster()
  const { address, credentials } = servers[0]!
  const url = servers.slice(0, 3).map((each) => each.address)
  const pinned = { ca: credentials.rootFingerprints }
  let isOver = false
  let calls = 0
  // One stays, the others come and go: each of their connections meets the newest certificates.
  const work = [false, true, true].map(async (comesAndGoes, i) => {
    let db = await connect(url, PATIENT, secureDial(pinned))
    for (let turn = 1; !isOver; turn++) {
      await db.kv.put(`key-${i}`, `${turn}`)
      await db.kv.get(`key-${i}`)
      calls += 2
      await pause(5)
      if (!comesAndGoes || turn % 20 > 0) continue
      await db.close()
      db = await connect(url, PATIENT, secureDial(pinned))
    }
    await db.close()
  })
  const working = Promise.all(work)

  const serials = new Set<string>()
  const renewing = servers.map(async (each) => {
    while (serials.size < RENEWALS) {
      serials.add((await askServer(each.address, { credentials }, '/renew-now', {})).serial)
    }
  })
  await Promise.race([Promise.all(renewing), working])
  for (const each of servers) {
    const { serial } = await shownCertificate(each.address, pinned)
    expect(serial).toBe(each.credentials.serial)
  }

  const admin = connectAdmin(url, PATIENT, secureDial({ credentials }))
  const { state } = await admin.getGroup()
  admin.close()
  const { cas, missing } = await replaceAuthority(credentials, state, { do: 'begin' }, () => undefined)
  expect(missing).toEqual([])
  const before = calls
  await expect.poll(() => calls, { timeout: 60_000 }).toBeGreaterThan(before + 100)
  isOver = true
  await working

  await replaceAuthority(credentials, state, { do: 'drop-old' }, () => undefined)
  const db = await connect(url, PATIENT, secureDial({ ca: cas.slice(-1) }))
  expect(await db.kv.get('key-0')).toBeDefined()
  await db.close()
  await expect(shownCertificate(address, pinned)).rejects.toThrow('from a CA that is not trusted here')
})

test("a command that runs with a host's certificate connects again with the new one after --drop-old", async () => {
  const host = new Host()
  ending.push(() => host.remove())
  const listen = await freeAddress()
  await host.start(['init', '--listen', listen, '-o', 'json'])
  const db = await connect([listen], PATIENT, secureDial({ credentials: Credentials.open(join(host.dataDir, 'r1'))! }))
  ending.push(() => db.close())
  await db.kv.put('key', 'before')
  for (const step of [[], ['--drop-old']])
    expect(await host.coppice(['certs', 'rotate-ca', ...step])).toMatchObject({ code: 0 })
  await db.kv.put('key', 'after')
  expect(await db.kv.get('key')).toBe('after')
})

test('certs rotate-ca keeps the old URL valid until --drop-old', async () => {
  const host = new Host()
  ending.push(() => host.remove())
  const listen = await freeAddress()
  const printed = await host.start(['init', '--listen', listen, '-o', 'json'])
  const { url: old, token } = JSON.parse(printed) as { url: string; token: string }
  const put = (url: string) =>
    runCommand(['--config', url, 'kv', 'put', 'key', 'value'], { env: { COPPICE_TOKEN: token } })

  const begun = await host.coppice(['certs', 'rotate-ca'])
  expect(begun).toMatchObject({ code: 0, err: expect.stringContaining('All servers have the new CA') })
  const newest = begun.out.trim()
  expect(newest).not.toBe(old)
  for (const url of [old, newest]) expect(await put(url)).toMatchObject({ code: 0 })
  expect((await host.coppice(['status'])).out).toContain('the CA is being replaced: all servers have the new one')

  const dropped = await host.coppice(['certs', 'rotate-ca', '--drop-old'])
  expect(dropped, dropped.err).toMatchObject({ code: 0, out: begun.out })
  expect(dropped.err).toContain('c1 has a new certificate\nr1 has a new certificate')
  expect(await put(newest)).toMatchObject({ code: 0 })
  expect((await put(old)).err).toContain('is from a CA that is not trusted here')
  const listed = JSON.parse((await host.coppice(['certs', 'ls', '-o', 'json'])).out) as {
    id: string
    ca: string[]
  }[]
  expect(listed.map(({ id, ca }) => [id, `coppice://${listen}?ca=${ca.join()}`])).toEqual([
    ['c1', newest],
    ['r1', newest],
  ])
})
