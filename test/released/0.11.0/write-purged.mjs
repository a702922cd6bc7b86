// Purges the older part of a key history.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const FLAGS = {
  c1: ['configsvc', '--listen', CONFIG, '--peers', `c1=${CONFIG}`, '--wanted', '1'],
  r1: ['replica', '--listen', '127.0.0.1:7411', '--config', `c1=${CONFIG}`],
}

/** Leaves the directories c1 and r1 in `into`. Returns the versions of the key `secret`. */
export async function writePurged(command, into) {
  const servers = Object.entries(FLAGS).map(([id, flags]) =>
    spawn(process.execPath, [command, 'server', ...flags, '--id', id, '--data', join(into, id)], { stdio: 'ignore' }),
  )
  process.on('exit', () => servers.forEach((server) => server.kill('SIGKILL')))
  const db = await connect([CONFIG], { timeout: '60s' })
  const versions = []
  for (const value of ['purged', 'kept', 'current']) versions.push((await db.kv.put('secret', value)).version)
  const purge = ['kv', 'purge-history', '--before', String(versions[1]), '--yes']
  execFileSync(process.execPath, [command, ...purge, '--config', CONFIG])
  await db.close()
  await Promise.all(servers.map((server) => (server.kill('SIGKILL'), once(server, 'close'))))
  return versions
}
