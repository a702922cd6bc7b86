// An overloaded config leader stays in office for seconds after it has lost its quorum.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'

test.runIf(process.platform === 'linux')(
  'doctor offers recover right after an overloaded leader has lost its majority',
  async () => {
    const hosts = [1, 2, 3].map(() => new Host())
    const [first, ...others] = hosts as [Host, ...Host[]]
    onTestFinished(async () => void (await Promise.all(hosts.map((host) => host.remove()))))
    const port = (await freeAddress()).split(':')[1]
    const findings = async (): Promise<{ name: string; next: string }[]> =>
      JSON.parse((await first.coppice(['doctor', '-o', 'json'])).out).findings
    await first.start(['init', '--listen', `127.0.78.1:${port}`])
    const { out: line } = await first.coppice(['invite'])
    for (const [i, host] of others.entries())
      await host.start(['join', '--listen', `127.0.78.${i + 2}:${port}`], { stdin: line })
    await until('a whole cluster', async () => (await findings()).every(({ name }) => /stall|slow-disk/.test(name)))
    for (let stalls = 0; stalls < 6; stalls++) {
      for (const host of hosts) host.signalAll('SIGSTOP')
      await sleep(400)
      for (const host of hosts) host.signalAll('SIGCONT')
      await sleep(200)
    }
    for (const host of others) host.signalAll('SIGKILL')
    const found = await findings()
    expect(found[0]!.next, JSON.stringify(found)).toContain(`coppice recover --data ${first.dataDir}`)
  },
)
