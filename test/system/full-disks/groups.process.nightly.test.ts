// The reports of the commands and the log about additional groups on a full disk.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { canMount, mountDisk } from '../support/full-disk.ts'

/** An additional group rests after ten seconds without work, which only the absence of its messages shows. */
const REST_MS = 12_000

test.runIf(canMount)(
  'the reports about an idle group follow its disk, and it can be removed from a full one',
  { timeout: 300_000 },
  async () => {
    const disk = mountDisk(700)
    const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1, parent: disk.parent })
    onTestFinished(() => cluster.stop())
    const coppice = (...args: string[]) => runCommand([...args, '--config', cluster.addresses.join()])
    const untilListed = (answer: string) =>
      until(`"${answer}" for orders`, async () =>
        (await coppice('group', 'ls')).out
          .split('\n')
          .some((row) => row.startsWith('orders') && row.trimEnd().endsWith(answer)),
      )
    expect(await coppice('group', 'create', 'orders')).toMatchObject({ code: 0 })
    await sleep(REST_MS)

    await disk.fill(100)
    await untilListed('no (out of space)')
    expect(await coppice('status', '--check')).toMatchObject({ code: 4, err: expect.stringContaining('orders') })
    await sleep(REST_MS)
    disk.free()
    await untilListed('yes')
    await until('a healthy status', async () => (await coppice('status', '--check')).code === 0)
    expect(await coppice('--group', 'orders', 'kv', 'put', 'key', 'value')).toMatchObject({ code: 0 })

    await disk.fill(0)
    expect(await coppice('group', 'rm', 'orders', '--yes')).toMatchObject({ code: 0 })
    expect((await coppice('group', 'ls')).out).not.toContain('orders')
  },
)
