// Other users of a host can read nothing in its data directory.
import { chmodSync, lstatSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'

test('a data directory is private, also one that an earlier release left open', async () => {
  const host = new Host({ prefix: ['sh', '-c', 'umask 022 && exec "$@"', 'sh'] })
  onTestFinished(() => host.remove())
  const entries = () =>
    ['', ...readdirSync(host.dataDir, { recursive: true, encoding: 'utf8' })].flatMap((name) => {
      const stat = lstatSync(join(host.dataDir, name), { throwIfNoEntry: false })
      return stat === undefined || stat.isSocket() ? [] : [{ name, stat }]
    })
  const exposed = () => entries().flatMap(({ name, stat }) => ((stat.mode & 0o077) === 0 ? [] : [name]))

  chmodSync(host.dataDir, 0o755)
  await host.start(['init', '--listen', await freeAddress()])
  expect(await host.coppice(['group', 'create', 'orders', '--members', '1'])).toMatchObject({ code: 0 })
  expect(exposed()).toEqual([])
  await host.stop()

  // The releases that left a directory open did not write this file.
  rmSync(join(host.dataDir, '.gitignore'))
  writeFileSync(join(host.dataDir, 'notes.txt'), "not Coppice's")
  for (const { name, stat } of entries()) chmodSync(join(host.dataDir, name), stat.isDirectory() ? 0o755 : 0o644)
  await host.start(['run'])
  expect(exposed()).toEqual(['notes.txt'])
})
