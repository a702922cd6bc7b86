// Five hosts of 0.6.0, which has five members but only three voters, are upgraded one by one while a client writes.
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { COMMAND } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'
import { Host } from '../../process/support/host.js'
import { layoutOf, startWriter, STEP_MS, succeeds } from '../../process/support/sized-cluster.js'
import { unpackPackages } from '../../released/archive.mjs'

const FIVE = 'r1 r2 r3 r4 r5'
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-five-')))
const hosts = [1, 2, 3, 4, 5].map(() => new Host([]))
const first = hosts[0]!

afterAll(async () => {
  await Promise.all(hosts.map((host) => host.remove()))
  rmSync(scratch, { recursive: true, force: true })
})

async function untilServing(voters: number, members: number): Promise<void> {
  const serves = async (): Promise<boolean> => {
    const { processes } = JSON.parse((await first.coppice(['status', '-o', 'json'])).out)
    const count = (...roles: string[]): number =>
      processes.filter(({ role }: { role: string }) => roles.includes(role)).length
    return count('leader', 'configsvc') === voters && count('primary', 'backup') === members
  }
  await until(`${voters} voters and ${members} members`, serves, STEP_MS)
}

async function restart(host: Host, command: string, voters: number): Promise<void> {
  expect(await host.stop()).toBe(0)
  host.command = command
  await host.start(['run'])
  await untilServing(voters, 5)
}

// Other systems have one address on loopback.
test.runIf(process.platform === 'linux')(
  'a rolling upgrade of five hosts loses nothing, and the advice of doctor then gives five voters',
  { timeout: 6 * STEP_MS },
  async () => {
    const released = join(unpackPackages(scratch, '0.6.0'), '@coppice/cli/bin/coppice.js')
    for (const host of hosts) host.command = released
    const port = (await freeAddress()).split(':')[1]!
    const listen = (i: number): string[] => ['--listen', `127.0.75.${i + 1}:${port}`]
    const printed = JSON.parse(await first.start(['init', ...listen(0), '-o', 'json']))
    for (const i of [1, 2]) await hosts[i]!.start(['join', ...listen(i)], `${printed.join}\n`)
    await untilServing(3, 3)
    for (const i of [3, 4]) await hosts[i]!.start(['join', ...listen(i)], `${printed.join}\n`)
    await until('five members', async () => (await first.coppice(['replica', 'add', 'r4', 'r5'])).code === 0, STEP_MS)
    const writer = startWriter(JSON.parse(await succeeds(first, 'invite', '-o', 'json')).url, printed.appToken)
    await writer.more()

    for (const host of hosts) {
      await restart(host, COMMAND, 3)
      await writer.more()
      if (host === first)
        expect(await first.coppice(['size', '5'])).toMatchObject({
          code: 4,
          err: expect.stringMatching(/upgrade c\d, c\d/),
        })
    }
    expect(await layoutOf(first)).toEqual({ size: null, voters: 'c1 c2 c3', main: FIVE })

    const { findings } = JSON.parse((await first.coppice(['doctor', '-o', 'json'])).out)
    const advice = (findings as { commands: string[] }[]).flatMap(({ commands }) => commands)
    expect(advice, JSON.stringify(findings)).toContainEqual(expect.stringMatching(/^coppice size 5\b/))
    await succeeds(first, 'size', '5')
    expect(await layoutOf(first)).toEqual({ size: 5, voters: 'c1 c2 c3 c4 c5', main: FIVE })

    // The release still opens a register that has a size.
    await restart(hosts[1]!, released, 5)
    await writer.more()
    await writer.finish()
  },
)
