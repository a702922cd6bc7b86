// Makes a replica store appended and rewritten value files, and a lock whose expiry has been postponed. The replica keeps
// little log and no history, because the archive would otherwise need a gigabyte before a file is rewritten.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const TTL_MS = 10_000

/**
 * Leaves the directories c1 and r1 in `into`, and writes `partialBackup` from a damaged copy. Returns the length of each
 * key's value, which repeats the key.
 */
export async function writeValues(command, into, partialBackup) {
  const flags = [
    '--id',
    'c1',
    '--listen',
    CONFIG,
    '--peers',
    `c1=${CONFIG}`,
    '--wanted',
    '1',
    '--data',
    join(into, 'c1'),
  ]
  let configServer = spawn(process.execPath, [command, 'server', 'configsvc', ...flags], { stdio: 'ignore' })
  let replica
  let events = []
  function startReplica(dir = join(into, 'r1')) {
    replica = spawn(process.execPath, [join(import.meta.dirname, 'values-replica.mjs'), CONFIG, dir])
    createInterface({ input: replica.stderr }).on('line', (line) => events.push(JSON.parse(line).event))
  }
  async function kill(server) {
    server.kill('SIGKILL')
    await once(server, 'close')
  }
  async function logged(event) {
    while (!events.includes(event)) await sleep(20)
    events = []
  }
  process.on('exit', () => [configServer, replica].forEach((server) => server.kill('SIGKILL')))

  startReplica()
  let db = await connect([CONFIG], { timeout: '60s' })
  const lengths = {}
  async function put(key, length) {
    await db.kv.put(key, ''.padEnd(length, key))
    lengths[key] = length
  }
  // The journal keeps 40 MiB of changes for watchers. The overwritten values before those are garbage.
  for (let round = 0; round < 80; round++) {
    await put('overwritten', 1_000_000 - round)
    await put(`kept/${round}`, 600 + round)
  }
  while (!readdirSync(join(into, 'r1/values')).some((name) => name.includes('-'))) await sleep(100)

  // The lock's ttl passes while the replica is down, and its client leaves without releasing it.
  const { token } = await db.lock('postponed', { ttl: TTL_MS, suspend: true })
  await sleep(TTL_MS / 2)
  await kill(replica)
  await Promise.all([db.close(), sleep(TTL_MS + 1_000)])
  startReplica()
  await logged('expiryPostponed')
  db = await connect([CONFIG], { timeout: '60s' })
  await sleep(1_000)
  events = []
  for (let i = 0; i < 3; i++) await put('before the snapshot', 1_000_000)
  await logged('snapshotCommitted')
  await put('after the snapshot', 2_000)
  const isBusy = await db.lock('postponed', { wait: 0 }).then(
    () => false,
    ({ code }) => code === 'LOCK_BUSY',
  )
  if (!isBusy) throw new Error('the postponed lock has expired')
  while (!existsSync(join(into, 'r1/log/reserve'))) await sleep(100)
  await db.close()
  await Promise.all([replica, configServer].map(kill))

  const copy = `${into}-damaged`
  cpSync(into, copy, { recursive: true, filter: (path) => !statSync(path).isSocket() })
  for (const name of readdirSync(join(copy, 'r1/values'))) {
    const file = join(copy, 'r1/values', name)
    writeFileSync(file, readFileSync(file, 'latin1').replaceAll('kept/3kept/3', 'X'.repeat(12)), 'latin1')
  }
  configServer = spawn(process.execPath, [command, 'server', 'configsvc', ...flags.with(-1, join(copy, 'c1'))], {
    stdio: 'ignore',
  })
  startReplica(join(copy, 'r1'))
  db = await connect([CONFIG], { timeout: '60s' })
  await db.kv.get('kept/4')
  await db.close()
  const backup = spawnSync(process.execPath, [command, '--group', 'main', 'backup', partialBackup, '--config', CONFIG])
  if (backup.status !== 8) throw new Error(`the backup is not partial: exit code ${backup.status}, ${backup.stderr}`)
  await Promise.all([replica, configServer].map(kill))
  rmSync(copy, { recursive: true })
  return { lengths, token }
}
