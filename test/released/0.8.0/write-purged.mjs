// Purges the older part of a key history, and then loses a value, so that the backup is partial.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const FLAGS = {
  c1: ['configsvc', '--listen', CONFIG, '--peers', `c1=${CONFIG}`, '--wanted', '1'],
  r1: ['replica', '--listen', '127.0.0.1:7411', '--config', `c1=${CONFIG}`, '--value-cache', '256KiB'],
}

/** Leaves the directories c1 and r1 in `into`, and writes `partialBackup`. Returns the versions of the key `secret`. */
export async function writePurged(command, into, partialBackup) {
  const argsOf = (...args) => [command, ...args, '--config', CONFIG]
  let servers = []
  function start(dir) {
    servers = Object.entries(FLAGS).map(([id, flags]) =>
      spawn(process.execPath, [command, 'server', ...flags, '--id', id, '--data', join(dir, id)], { stdio: 'ignore' }),
    )
    return connect([CONFIG], { timeout: '60s' })
  }
  async function kill(db) {
    await db.close()
    await Promise.all(servers.map((server) => (server.kill('SIGKILL'), once(server, 'close'))))
  }
  process.on('exit', () => servers.forEach((server) => server.kill('SIGKILL')))

  let db = await start(into)
  const versions = []
  for (const value of ['purged', 'kept', 'current']) versions.push((await db.kv.put('secret', value)).version)
  execFileSync(process.execPath, argsOf('kv', 'purge-history', '--before', String(versions[1]), '--yes'))
  await kill(db)

  const copy = mkdtempSync(join(tmpdir(), 'coppice-partial-'))
  cpSync(into, copy, { recursive: true, filter: (path) => !statSync(path).isSocket() })
  db = await start(copy)
  const values = join(copy, 'r1/values')
  while (!existsSync(values) || readdirSync(values).length === 0) {
    await db.kv.put('intact', 'i'.repeat(300_000))
    await sleep(500)
  }
  await db.kv.put('lost', 'l'.repeat(300_000))
  await db.kv.put('last', 'small')
  // The purge takes a snapshot, so a restart does not write the values again from the log.
  execFileSync(process.execPath, argsOf('kv', 'purge-history', '--yes'))
  await kill(db)
  for (const name of readdirSync(values)) {
    const file = join(values, name)
    writeFileSync(file, readFileSync(file, 'latin1').replaceAll('l'.repeat(100), 'X'.repeat(100)), 'latin1')
  }
  db = await start(copy)
  await db.kv.get('secret')
  const { status, stderr } = spawnSync(process.execPath, argsOf('--group', 'main', 'backup', partialBackup))
  if (status !== 8) throw new Error(`the backup is not partial: exit code ${status}, ${stderr}`)
  await kill(db)
  rmSync(copy, { recursive: true })
  return versions
}
