// Hosts of `init` and `join` that all get other addresses at the same time, and copies of such hosts.
import { afterAll, expect, test } from 'vitest'
import { readMachine, writeMachine } from '../../../packages/server/src/host/machine-file.ts'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { untilWhole } from '../support/sized-cluster.ts'

const hosts = [1, 2, 3].map(() => new Host())
const [first, ...others] = hosts as [Host, Host, Host]
const copies: Host[] = []
afterAll(() => Promise.all([...hosts, ...copies].map((host) => host.remove())))
const port = (await freeAddress()).split(':')[1]!
const at = (net: number, i: number): string => `127.0.${net}.${i + 1}:${port}`

// Other systems have one address on loopback.
test.runIf(process.platform === 'linux')(
  'after all hosts have moved, status names the flag that restores the cluster with all its data',
  async () => {
    const { join } = JSON.parse(await first.start(['init', '--listen', at(71, 0), '-o', 'json'])) as { join: string }
    for (const [i, host] of others.entries())
      await host.start(['join', '--listen', at(71, i + 1)], { stdin: `${join}\n` })
    await untilWhole(hosts, '127.0.71.')
    await until('each host to know all', () =>
      hosts.every(({ dataDir }) => readMachine(dataDir)!.configServers.length === 3),
    )
    expect(await first.coppice(['kv', 'put', 'kept', 'yes'])).toMatchObject({ code: 0 })
    await Promise.all(hosts.map((host) => host.stop()))

    await first.start(['run', '--listen', at(72, 0)])
    // Without a quorum the command waits out its timeout, so that is short. A server that has just started may miss it.
    const out = await until('a status that names the missing config servers', async () => {
      const status = await first.coppice(['status', '--timeout', '2s'])
      expect(status.out).toMatch(/it lacks a quorum\. Missing: c\d+, c\d+\./)
      return status.out
    })
    for (const i of [1, 2]) expect(out).toContain(`no answer: ${at(71, i)}`)
    expect(out).toContain('start all of them with --peers')
    await first.stop()
    // A host records new voters every few seconds, so it can be stopped before it has recorded them.
    const recorded = readMachine(first.dataDir)!
    writeMachine(first.dataDir, { ...recorded, configServers: [recorded.configServer] })
    expect(await first.coppice(['run', '--peers', `c9=${at(72, 1)}`])).toMatchObject({
      code: 2,
      err: expect.stringMatching(/--peers: c9 is not a config server; the config servers are c1, c\d, c\d\n/),
    })

    const peers = hosts.map(({ dataDir }, i) => `${readMachine(dataDir)!.configServer.id}=${at(72, i)}`).join()
    await Promise.all(hosts.map((host, i) => host.start(['run', '--listen', at(72, i), '--peers', peers])))
    // A pause would give the hosts more time to record their new addresses.
    await untilWhole(hosts, '127.0.72.', 0)
    expect(await first.coppice(['kv', 'get', 'kept'])).toMatchObject({ code: 0, out: expect.stringContaining('yes') })

    // Once is enough, however soon they are stopped.
    await Promise.all(hosts.map((host) => host.stop()))
    copies.push(...hosts.map((host) => new Host().copyFrom(host)))
    await Promise.all(hosts.map((host) => host.start(['run'])))
    await untilWhole(hosts, '127.0.72.')
  },
)

test.runIf(process.platform === 'linux')('a copy beside its host stops, and doctor names both addresses', async () => {
  const { code, err } = await copies[1]!.coppice(['run', '--listen', at(73, 1)])
  expect(err).toMatch(/error: \w+ already runs at 127\.0\.72\.2:.*To replace.*To make a test cluster/)
  expect(code, err).toBe(4)
  expect((await first.coppice(['doctor'])).out).toMatch(
    /ran\s+at\s+127\.0\.72\.2:\d+\s+and\s+also\s+at\s+127\.0\.73\.2:/,
  )
  expect(await first.coppice(['recover', '--dismiss'])).toMatchObject({ code: 0 })
  expect((await first.coppice(['doctor'])).out).not.toContain('127.0.73.2')
})

test.runIf(process.platform === 'linux')('a copy replaces its stopped host, which is then refused itself', async () => {
  await others[0].stop()
  await copies[1]!.start(['run'])
  await untilWhole(hosts, '127.0.7')
  expect(await others[0].coppice(['run'])).toMatchObject({
    code: 4,
    err: expect.stringContaining('already runs at 127.0.73.2:'),
  })
  expect(await first.coppice(['kv', 'get', 'kept'])).toMatchObject({ code: 0, out: expect.stringContaining('yes') })
})
