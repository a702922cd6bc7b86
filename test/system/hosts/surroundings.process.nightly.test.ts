// A host in unfriendly surroundings: a preloaded module that prints, and a disk without inodes or blocks.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { Cluster } from '../../kit/cluster.ts'

const ALIVE = fileURLToPath(new URL('../../../deploy/alive.mjs', import.meta.url))
const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0

test('scheduled backups succeed although a preloaded module prints in every process', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-preload-'))
  writeFileSync(join(dir, 'agent.cjs'), `process.on('exit', () => { console.log('agent'); console.error('agent') })`)
  const before = process.env['NODE_OPTIONS']
  process.env['NODE_OPTIONS'] = `--require ${join(dir, 'agent.cjs')}`
  const replicaFlags = ['--backup-to', join(dir, 'backups'), '--backup-every', '2s']
  const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1, replicaFlags }).finally(() => {
    process.env['NODE_OPTIONS'] = before ?? ''
  })
  onTestFinished(() => cluster.stop().then(() => rmSync(dir, { recursive: true, maxRetries: 5 })))
  const backups = await until('backup', async () => {
    const stats = (await (await fetch(`http://${cluster.replicas[0]!.address}/stats`)).json()) as {
      backups: { lastSuccessAtMs?: number; failures: number }
    }
    return (stats.backups.lastSuccessAtMs !== undefined || stats.backups.failures > 0) && stats.backups
  })
  expect(backups).toMatchObject({ failing: false, failures: 0 })
})

test.runIf(canMount)(
  'without inodes, writes fail with NO_SPACE until some are free, and doctor names the cause',
  async () => {
    const host = new Host()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=3g,nr_inodes=500,mode=700', 'none', host.dataDir])
    onTestFinished(async () => {
      await host.kill()
      execFileSync('umount', ['-l', host.dataDir])
      await host.remove()
    })
    const { url, token } = JSON.parse(await host.start(['init', '--listen', await freeAddress(), '-o', 'json']))
    await using db = await connect(url, { token, timeout: '60s' })
    const other = mkdtempSync(join(host.dataDir, 'other-'))
    expect(() => Array.from({ length: 500 }, (_, n) => writeFileSync(join(other, String(n)), ''))).toThrow('ENOSPC')

    const refusal = await until('refusal', () =>
      db.kv.put('key', 'x').then(
        () => undefined,
        (error) => error,
      ),
    )
    expect(refusal).toMatchObject({ code: 'NO_SPACE', outcome: 'not-applied' })
    expect((await host.coppice(['doctor'])).out).toMatch(/r1 has only \d+ inodes left/)
    // The container's health check finds the replica at the address of --listen, and ignores the disk.
    expect(await runNode([ALIVE], { env: { COPPICE_DATA: host.dataDir } })).toMatchObject({ code: 0 })

    rmSync(other, { recursive: true })
    await until('write', () => db.kv.put('key', 'again'))
  },
)

test.runIf(canMount)('a host whose options and state machine are unchanged starts on a full disk', async () => {
  const host = new Host()
  const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-'))
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=400m,mode=700', 'none', host.dataDir])
  onTestFinished(async () => {
    await host.kill()
    execFileSync('umount', ['-l', host.dataDir])
    await host.remove()
    rmSync(dir, { recursive: true })
  })
  symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(dir, 'node_modules'))
  writeFileSync(
    join(dir, 'app.mjs'),
    `import { command, defineMachine } from '@coppice/machine'
    export default defineMachine({ name: 'app', version: 1, initial: () => ({ n: 0 }), commands: { add: command((s) => ++s.n) } })`,
  )
  const flags = ['--listen', await freeAddress(), '--machine', join(dir, 'app.mjs'), '-o', 'json']
  await host.start(['init', ...flags])
  await host.stop()
  expect(() => writeFileSync(join(host.dataDir, 'other'), Buffer.alloc(420e6))).toThrow('ENOSPC')

  expect(JSON.parse(await host.start(['run', ...flags]))).toEqual({ running: ['c1', 'r1'] })
})

test('status says that its view may be old when it reaches no config leader', async () => {
  const cluster = await Cluster.start({ configServers: 3, replicas: 1, wanted: 1 })
  onTestFinished(() => cluster.stop())
  const [near, ...far] = cluster.configServers
  const status = async () => (await runNode([near!.command, 'status', '--config', near!.address])).out
  expect(await status()).not.toContain('out of date')
  await Promise.all(far.map((server) => server.kill()))
  await expect.poll(status).toContain('This view may be out of date')
})
