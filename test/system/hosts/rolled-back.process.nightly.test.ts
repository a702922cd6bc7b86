// Two hosts of three boot from disk snapshots, and the third returns with newer acknowledged writes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { untilWhole } from '../support/sized-cluster.ts'

const port = (await freeAddress()).split(':')[1]!
const at = (i: number): string => `127.0.82.${i + 1}:${port}`

// Other systems have one address on loopback.
test.runIf(process.platform === 'linux').each(['SIGKILL', 'SIGINT'] as const)(
  'after %s, a host with writes that two rolled-back hosts lack is fenced and named, and exports exactly those writes',
  async (signal) => {
    const hosts = [0, 1, 2].map(() => new Host())
    const snapshots = [1, 2].map(() => new Host())
    onTestFinished(async () => void (await Promise.all([...hosts, ...snapshots].map((host) => host.remove()))))
    const [intact] = hosts as [Host]
    const { join: line, url, token } = JSON.parse(await intact.start(['init', '--listen', at(0), '-o', 'json']))
    for (const i of [1, 2]) await hosts[i]!.start(['join', '--listen', at(i)], { stdin: `${line}\n` })
    await untilWhole(hosts)
    const write = async (keys: string[]): Promise<void> => {
      const db = await connect(url.replace(at(0), [0, 1, 2].map(at).join()), { token, timeout: '30s' })
      try {
        for (const key of keys) await db.kv.put(key, 'paid')
      } finally {
        await db.close()
      }
    }
    await write(['before'])
    for (const host of hosts) host.signalAll('SIGSTOP')
    for (const [i, snapshot] of snapshots.entries()) snapshot.copyFrom(hosts[i + 1]!)
    for (const host of hosts) host.signalAll('SIGCONT')
    // No later record tells of the commit of a single write.
    const keys = Array.from({ length: signal === 'SIGINT' ? 1 : 50 }, (_, n) => `order/${n}`)
    await write(keys)
    for (const host of hosts) if (host !== intact || signal === 'SIGKILL') host.signalAll('SIGKILL')
    await Promise.all(hosts.map((host) => host.stop(signal)))

    await Promise.all(snapshots.map((host) => host.start(['run'])))
    await write(['after'])
    const fenced = await intact.coppice(['run'])
    expect(fenced).toMatchObject({
      code: 4,
      err: expect.stringMatching(`It holds ${keys.length} writes? that the new cluster lacks`),
    })
    for (const host of snapshots)
      expect((await host.coppice(['doctor'])).out.replace(/\s+/g, ' ')).toMatch(
        new RegExp(`r1 \\S+ holds ${keys.length} write`),
      )

    const into = join(snapshots[0]!.dataDir, 'stranded')
    expect(await intact.coppice(['recover', '--export', into])).toMatchObject({ code: 0 })
    const lines = readFileSync(join(into, 'main.jsonl'), 'utf8').trim().split('\n')
    expect(lines.slice(1, -1).map((each) => JSON.parse(each).key)).toEqual(keys)
  },
)
