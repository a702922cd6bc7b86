// The commands that an operator runs by hand lack the service's environment. They must not end a hold.
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import type { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { PREVIOUS } from '../support/released-packages.ts'

/** A write comes first, because a group switches before it. */
async function downgradeOf(host: Host) {
  await host.succeed('kv', 'put', 'key', 'value')
  const { possibleTo, holds } = JSON.parse((await host.coppice(['status', '-o', 'json'])).out).downgrade
  return { possibleTo, holds }
}

test('recover, join and init --restore keep a hold, and only run ends it', async () => {
  const cluster = new Cluster()
  onTestFinished(() => cluster.stop())
  const [survivor, joiner, restored, late] = [0, 1, 2, 3].map(() => cluster.addHost()) as [Host, Host, Host, Host]
  const file = join(cluster.dir, 'held.backup')
  const held = { possibleTo: [PREVIOUS], holds: { r1: PREVIOUS } }
  await survivor.start(['init', '--listen', await freeAddress()], { env: { COPPICE_HOLD_VERSION: PREVIOUS } })
  await survivor.succeed('backup', file)
  await survivor.stop()

  const line = await survivor.start(['recover', '--yes', '--force'])
  expect(await downgradeOf(survivor)).toEqual(held)
  expect(survivor.err).toContain(`COPPICE_HOLD_VERSION=${PREVIOUS}`)
  await joiner.start(['join', '--listen', await freeAddress()], { stdin: line })
  await expect.poll(() => downgradeOf(survivor), { timeout: 60_000 }).toMatchObject({ holds: { r2: PREVIOUS } })
  await Promise.all([survivor.kill(), joiner.kill()])

  await restored.start(['init', '--listen', await freeAddress(), '--restore', file])
  expect(await downgradeOf(restored)).toEqual(held)
  await restored.stop()
  const { err, out } = await restored.coppice(['recover', '--yes', '--force', '--no-start'])
  expect(out, err).toContain(`coppice run --hold-version ${PREVIOUS}`)

  await restored.start(['run'])
  expect(await downgradeOf(restored)).toEqual({ possibleTo: [], holds: {} })
  await late.start(['join', '--listen', await freeAddress()], { stdin: await restored.succeed('invite') })
  expect(late.err).not.toContain('COPPICE_HOLD_VERSION')
})
