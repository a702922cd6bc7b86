// Each command that begins with saved data counts the time since it was saved, unless it gets --keep-expired.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'

const SKEWED_CLOCK = fileURLToPath(new URL('../support/skewed-clock.cjs', import.meta.url))
const TWO_HOURS_AGO = { NODE_OPTIONS: `--require ${JSON.stringify(SKEWED_CLOCK)}`, SKEW_MS: String(-2 * 3_600_000) }
const SMALLEST = ['--config-servers', '1', '--replicas', '1', '--spares', '0']
const dir = mkdtempSync(join(tmpdir(), 'coppice-expired-'))
const file = join(dir, 'backup')
const [savedDev, savedHost] = [Host.dev(join(dir, 'dev')), new Host({ dataDir: join(dir, 'host') })]
const init = async () => ['init', '--listen', await freeAddress()]

beforeAll(async () => {
  for (const host of [savedDev, savedHost]) {
    host.env = TWO_HOURS_AGO
    await host.start(host === savedDev ? SMALLEST : await init())
    for (const ttl of ['1h', '3h']) await host.succeed('kv', 'put', `lasts/${ttl}`, 'yes', '--ttl', ttl)
    if (host === savedDev) await host.succeed('backup', file)
    await host.stop('SIGINT')
  }
})
afterAll(async () => {
  await Promise.all([savedDev.remove(), savedHost.remove()])
  rmSync(dir, { recursive: true })
})

async function started(host: Host, ...args: string[]): Promise<Host> {
  onTestFinished(() => host.remove())
  await host.start(args)
  return host
}

const keysOf = async (host: Host, ...flags: string[]) =>
  (await host.succeed('kv', 'ls', 'lasts/', ...flags)).match(/lasts\/\w+/g)

describe.each([
  { flags: [], keys: ['lasts/3h'] },
  { flags: ['--keep-expired'], keys: ['lasts/1h', 'lasts/3h'] },
])('with the flags $flags, the keys $keys remain', ({ flags, keys }) => {
  test('after restore, and after group create --restore', async () => {
    const dev = Host.dev()
    await dev.succeed('restore', file, ...flags)
    expect(await keysOf(await started(dev, ...SMALLEST))).toEqual(keys)
    await dev.succeed('group', 'create', 'copy', '--restore', file, '--source', 'main', '--members', '1', ...flags)
    expect(await keysOf(dev, '--group', 'copy')).toEqual(keys)
  })

  test('after dev --restore', async () => {
    expect(await keysOf(await started(Host.dev(), ...SMALLEST, '--restore', file, ...flags))).toEqual(keys)
  })

  test('after init --restore', async () => {
    expect(await keysOf(await started(new Host(), ...(await init()), '--restore', file, ...flags))).toEqual(keys)
  })

  test('after recover', async () => {
    const host = new Host().copyFrom(savedHost)
    await host.succeed('recover', '--yes', '--no-start', ...flags)
    expect(await keysOf(await started(host, 'run'))).toEqual(keys)
  })
})
