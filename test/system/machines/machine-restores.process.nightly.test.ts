// Popular libraries give the results of plain JavaScript on real servers: in different time zones, with the machines'
// processes short of CPU time, and through backup files that are restored in yet other zones.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SeededRandom } from '@coppice/protocol'
import { connect, type Db } from '@coppice/vkv'
import { expect, onTestFinished, test, vi } from 'vitest'
import { COMMAND } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { rounds } from '../../kit/index.mjs'
import { newGroup, withSetting } from '../support/machine-group.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = fileURLToPath(new URL('../support/library-machine.mjs', import.meta.url))
const RESTORE_ZONES = ['Asia/Kathmandu', 'America/Los_Angeles', 'Australia/Lord_Howe'].slice(0, rounds(1, 3))
const COMMANDS = rounds(24, 2_000)

vi.stubEnv('TZ', 'UTC')
const { functions, initial, libraries } = (await import(/* @vite-ignore */ MODULE)) as Any

/** Leaves a process about a third of a CPU, until the returned function is called. */
function starve(pid: number): () => void {
  const stall = `trap 'kill -CONT ${pid}; exit' TERM; while kill -STOP ${pid}; do sleep 0.1; kill -CONT ${pid}; sleep 0.05; done`
  const staller = spawn('sh', ['-c', stall], { stdio: 'ignore' })
  onTestFinished(() => void staller.kill())
  return () => void staller.kill()
}

test('libraries give the results of plain JavaScript on starved servers in several zones, through restores', async () => {
  const random = new SeededRandom(2)
  const names = Object.keys(functions)
  let plain = initial()
  const compare = async (db: Db): Promise<void> => {
    const calls = db.machine(libraries) as Any
    expect(await calls.state()).toEqual(plain)
    const release = starve(await calls.pid())
    for (let i = 0; i < COMMANDS; i++) {
      const [name, input] = [names[i % names.length]!, Math.floor(random.next() * 1_000)]
      const sentAt = Date.now()
      const { now, result } = await calls.timed([name, input])
      expect(now).toBeGreaterThan(sentAt - 1_000)
      vi.setSystemTime(now)
      const expected = functions[name](plain, input)
      vi.useRealTimers()
      expect(result, `${name}(${input}) at ${now}`).toEqual(expected)
      plain = structuredClone(plain)
    }
    release()
    expect(await calls.state()).toEqual(plain)
  }

  const group = await newGroup(2, MODULE)
  const zones = ['UTC', 'America/St_Johns', 'Pacific/Kiritimati']
  await Promise.all(zones.map((zone, i) => group.restart(i, ...withSetting('TZ', zone), COMMAND)))
  await compare(await group.connect())
  await group.equalStates()
  let file = join(group.dir, 'first.backup')
  expect(await group.coppice('backup', file)).toMatchObject({ code: 0 })
  await group.kill()

  for (const [i, zone] of RESTORE_ZONES.entries()) {
    const dev = Host.dev(join(group.dir, `restored-${i}`))
    onTestFinished(() => dev.remove())
    const layout = ['--config-servers', '1', '--replicas', '1', '--spares', '0']
    await dev.start(['--restore', file, '--machine', MODULE, ...layout], { env: { TZ: zone } })
    const db = await connect(dev.url, { timeout: '100s' })
    await compare(db).finally(() => db.close())
    file = join(group.dir, `${i}.backup`)
    if (i + 1 < RESTORE_ZONES.length) await dev.succeed('backup', file)
    await dev.stop('SIGINT')
  }
})
