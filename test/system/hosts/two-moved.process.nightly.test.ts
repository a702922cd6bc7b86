// Two hosts of three return from a power cut with new addresses, and can find each other only through the third.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readMachine, writeMachine } from '../../../packages/server/src/host/machine-file.ts'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { untilWhole } from '../support/sized-cluster.ts'

// Other systems have one address on loopback.
test.runIf(process.platform === 'linux')(
  'the third host takes part although it had not recorded its vote',
  async () => {
    const hosts = [1, 2, 3].map(() => new Host())
    onTestFinished(async () => void (await Promise.all(hosts.map((host) => host.remove()))))
    const [first, second, third] = hosts as [Host, Host, Host]
    const port = (await freeAddress()).split(':')[1]!
    const at = (i: number): string => `127.0.74.${i}:${port}`
    const { join: line } = JSON.parse(await first.start(['init', '--listen', at(1), '-o', 'json']))
    await second.start(['join', '--listen', at(2)], { stdin: `${line}\n` })
    await third.start(['join', '--listen', at(3)], { stdin: `${line}\n` })
    await untilWhole(hosts, '127.0.74.')
    expect(await first.coppice(['kv', 'put', 'kept', 'yes'])).toMatchObject({ code: 0 })
    await Promise.all(hosts.map((host) => host.stop()))

    // These are the host's files from its request for a vote until its next look at the cluster.
    const machine = readMachine(third.dataDir)!
    const configServers = machine.configServers.filter(({ id }) => id !== machine.configServer.id)
    writeMachine(third.dataDir, { ...machine, configServers })
    const learned = join(third.dataDir, 'learned.json')
    writeFileSync(learned, JSON.stringify({ ...JSON.parse(readFileSync(learned, 'utf8')), isCandidate: true }))

    await Promise.all([
      first.start(['run', '--listen', at(4)]),
      second.start(['run', '--listen', at(5)]),
      third.start(['run']),
    ])
    await untilWhole(hosts, '127.0.74.')
    expect(await first.coppice(['kv', 'get', 'kept'])).toMatchObject({ code: 0, out: expect.stringContaining('yes') })
  },
)
