// A machine that is nondeterministic on purpose, on real servers with two versions of Node.js. The oracle is the list of
// acknowledged replies, which every replica must have after each kind of deployment.
import { mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { COMMAND } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { newGroup } from '../support/machine-group.ts'
import { nodeOf } from '../../kit/conda.mjs'

const source = (version: number, step: string): string => `import { randomBytes } from 'node:crypto'
import { command, defineMachine, query } from '@coppice/machine'
const roll = () => [process.version, process.pid, 10 ** -4, randomBytes(8).toString('hex')].join()
export const dice = defineMachine({
  name: 'dice',
  version: ${version},
  initial: () => ({ born: roll(), rolls: [], steps: [] }),
  upgrade: { 2: (s) => { s.upgraded = roll(); s.steps.push(${step}) } },
  commands: {
    roll: command((s, _, context) => { context.after(1, 'later'); s.rolls.push(roll()); return s.rolls.at(-1) }),
    later: command((s) => void (s.later = roll())),
    large: command((s) => { s.noise = randomBytes(10e6); return s.noise.subarray(-8).toString('hex') }),
  },
  queries: { seen: query(({ rolls, steps, noise }) => ({ rolls, steps, noise: noise.subarray(-8).toString('hex') })) },
})`

test(
  'replicas on two versions of Node.js keep what was acknowledged through kills, bad upgrades and a restore',
  { timeout: 400_000 },
  async ({ skip }) => {
    const dir = mkdtempSync(join(tmpdir(), 'coppice-outcomes-'))
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
    symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(dir, 'node_modules'))
    const module = join(dir, 'dice.mjs')
    writeFileSync(module, source(1, ''))
    const { dice } = await import(/* @vite-ignore */ pathToFileURL(module).href)
    const group = await newGroup(2, module)
    const otherNode = await nodeOf('26.1')
    if (otherNode === undefined) return skip('micromamba is not installed')
    const deploy = (version: number, step: string, ...replicas: number[]) => {
      writeFileSync(module, source(version, step))
      return Promise.all(replicas.map((i) => group.restart(i, COMMAND)))
    }
    group.nodes[1] = otherNode
    await group.start(COMMAND)
    const calls = dice.calls((await group.connect()).clerk)
    const expected = { rolls: [] as string[], steps: [] as string[], noise: await calls.large() }
    const check = async (): Promise<void> => {
      expected.rolls.push(...(await Promise.all([calls.roll(), calls.roll()])))
      expect(await calls.seen()).toEqual(expected)
      await group.equalStates()
    }
    await check()

    // All servers are killed during a call, and the replicas swap their versions of Node.js.
    Object.assign(group.nodes, { 1: process.execPath, 2: otherNode })
    const [interrupted] = await Promise.all([calls.roll(), group.start(COMMAND)])
    expected.rolls.push(interrupted)
    await deploy(2, `'withdrawn'`, 1)
    await check()

    await deploy(3, 's.missing.property', 1, 2)
    await until('the failed upgrade', async () => /dice\/3 has failed/.test((await group.coppice('doctor')).out))
    await check()

    await deploy(4, `'corrected'`, 1, 2)
    const storedBy = (id: string) => readdirSync(join(group.dir, id, 'machine')).filter((name) => /-\d\.mjs/.test(name))
    await expect.poll(() => ['r1', 'r2'].map(storedBy)).toEqual([['dice-4.mjs'], ['dice-4.mjs']])
    expected.steps.push('corrected')
    await check()
    // A new process gets the state, although the code that made it is gone.
    process.kill(Number(expected.rolls.at(-1)!.split(',')[1]), 'SIGKILL')
    await check()

    const file = join(dir, 'dice.backup')
    expect(await group.coppice('backup', file)).toMatchObject({ code: 0 })
    await group.kill()
    await deploy(4, `'edited'`)
    const dev = Host.dev(join(dir, 'restored'))
    onTestFinished(() => dev.remove())
    await dev.start([
      '--restore',
      file,
      '--machine',
      module,
      '--config-servers',
      '1',
      '--replicas',
      '1',
      '--spares',
      '0',
    ])
    const db = await connect(dev.url, { timeout: '100s' })
    onTestFinished(() => db.close())
    expect(await dice.calls(db.clerk).seen()).toEqual(expected)
  },
)
