// Three hosts of `init` and `join` are shut down one after another, and only two of them return.
import { connect } from '@coppice/vkv'
import { afterAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { untilWhole } from '../support/sized-cluster.ts'

const hosts = [0, 1, 2].map(() => new Host())
const copies: Host[] = []
afterAll(() => Promise.all([...hosts, ...copies].map((host) => host.remove())))
const port = (await freeAddress()).split(':')[1]!
const at = (i: number): string => `127.0.81.${i + 1}:${port}`

// Other systems have one address on loopback.
test.runIf(process.platform === 'linux')(
  'after a shutdown in turn on real init/join hosts, each of the three pairs serves every acknowledged write',
  async () => {
    const printed = await hosts[0]!.start(['init', '--listen', at(0), '-o', 'json'])
    const { join, url, token } = JSON.parse(printed) as { join: string; url: string; token: string }
    for (const i of [1, 2]) await hosts[i]!.start(['join', '--listen', at(i)], { stdin: `${join}\n` })
    await untilWhole(hosts)
    const writeAndRead = async (written: string[], read: string[] = []): Promise<unknown[]> => {
      const db = await connect(url.replace(at(0), [0, 1, 2].map(at).join()), { token, timeout: '30s' })
      try {
        await Promise.all(written.map((key) => db.kv.put(key, key)))
        return await Promise.all(read.map((key) => db.kv.get(key)))
      } finally {
        await db.close()
      }
    }
    // The first host misses the second half of the writes.
    const keys = Array.from({ length: 50 }, (_, n) => `order/${n}`)
    await writeAndRead(keys.slice(0, 25))
    expect((await hosts[0]!.stop()).code).toBe(0)
    await writeAndRead(keys.slice(25))
    for (const host of hosts.slice(1)) expect((await host.stop()).code).toBe(0)

    // Each pair starts from the disks as the shutdown has left them.
    for (const [i, absent] of hosts.entries()) {
      const pair = hosts.filter((host) => host !== absent).map((host) => new Host().copyFrom(host))
      copies.push(...pair)
      const startedAt = performance.now()
      await Promise.all(pair.map((host) => host.start(['run'])))
      expect(await writeAndRead(['probe'], keys), `without host ${i + 1}`).toEqual(keys)
      process.stdout.write(`  without host ${i + 1}: served after ${Math.round(performance.now() - startedAt)} ms\n`)
      await Promise.all(pair.map((host) => host.remove()))
    }

    // The only host with all writes returns at a new address, for which it has no certificate yet.
    await Promise.all([hosts[0]!.start(['run']), hosts[1]!.start(['run', '--listen', at(3)])])
    expect(await writeAndRead(['probe'], keys), 'with a moved host').toEqual(keys)
  },
)
