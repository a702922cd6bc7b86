// Hosts boot from disk snapshots and continue the cluster, and another returns with newer acknowledged writes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { untilWhole } from '../support/sized-cluster.ts'

const port = (await freeAddress()).split(':')[1]!
const at = (i: number): string => `127.0.82.${i + 1}:${port}`

/** Forms a cluster of three hosts. Returns a function that writes keys as a new client. */
async function form(hosts: readonly Host[]): Promise<(keys: string[]) => Promise<void>> {
  const { join: line, url, token } = JSON.parse(await hosts[0]!.start(['init', '--listen', at(0), '-o', 'json']))
  for (const i of [1, 2]) await hosts[i]!.start(['join', '--listen', at(i)], { stdin: `${line}\n` })
  await untilWhole(hosts)
  return async (keys) => {
    const db = await connect(url.replace(at(0), [0, 1, 2].map(at).join()), { token, timeout: '30s' })
    try {
      for (const key of keys) await db.kv.put(key, 'paid')
    } finally {
      await db.close()
    }
  }
}

// Other systems have one address on loopback.
test.runIf(process.platform === 'linux').each(['SIGKILL', 'SIGINT'] as const)(
  'after %s, a host with writes that two rolled-back hosts lack is fenced and named, and exports exactly those writes',
  async (signal) => {
    const hosts = [0, 1, 2].map(() => new Host())
    const snapshots = [1, 2].map(() => new Host())
    onTestFinished(async () => void (await Promise.all([...hosts, ...snapshots].map((host) => host.remove()))))
    const [intact] = hosts as [Host]
    const write = await form(hosts)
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

test.runIf(process.platform === 'linux')(
  'doctor reports a split history, which ends when a majority holds one of the two',
  async () => {
    const hosts = [0, 1, 2].map(() => new Host())
    const [original, absent, intact] = hosts as [Host, Host, Host]
    const snapshot = new Host()
    onTestFinished(async () => void (await Promise.all([...hosts, snapshot].map((host) => host.remove()))))
    const write = await form(hosts)
    const kill = async (...some: Host[]): Promise<void> => {
      for (const host of some) host.signalAll('SIGKILL')
      await Promise.all(some.map((host) => host.stop('SIGKILL')))
    }
    const doctor = async (): Promise<string> => (await absent.coppice(['doctor'])).out.replace(/\s+/g, ' ')
    await write(['before'])
    for (const host of hosts) host.signalAll('SIGSTOP')
    snapshot.copyFrom(original)
    await kill(absent)
    for (const host of [original, intact]) host.signalAll('SIGCONT')
    await write(['first/1', 'first/2'])
    // Only a later change of the register shows an election that the new epoch was active.
    const pauseMs = async (): Promise<unknown> =>
      JSON.parse((await intact.coppice(['epochs', '-o', 'json'])).out).epochs.at(-1).writePauseMs
    await expect.poll(pauseMs, { timeout: 30_000 }).toBeTypeOf('number')
    await kill(original, intact)
    await Promise.all([snapshot, absent].map((host) => host.start(['run'])))
    await write(['second'])
    await kill(snapshot)

    const fenced = intact.coppice(['run'])
    await expect.poll(doctor, { timeout: 30_000 }).toContain('holds another history of the cluster')
    await snapshot.start(['run'])
    expect(await fenced).toMatchObject({ code: 4, err: expect.stringContaining('is fenced') })
    await write(['after'])
    const into = join(snapshot.dataDir, 'stranded')
    await intact.succeed('recover', '--export', into)
    expect(readFileSync(join(into, 'main.jsonl'), 'utf8')).toMatch(/first\/1.*first\/2/s)
  },
)
