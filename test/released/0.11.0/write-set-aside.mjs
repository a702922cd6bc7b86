// Makes a primary set a write aside: it logs the write while its backups are down, and they continue without it.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@coppice/vkv'

const CONFIG = '127.0.0.1:7401'
const REPLICAS = { r1: '127.0.0.1:7301', r2: '127.0.0.1:7311', r3: '127.0.0.1:7411' }

/** Leaves the directories c1, r1, r2 and r3 in `into`. Returns the id of the replica that has `set-aside`. */
export async function writeSetAside(command, into) {
  const running = {}
  function start(id) {
    const role = id === 'c1' ? ['configsvc', '--peers'] : ['replica', '--config']
    const args = [...role, `c1=${CONFIG}`, '--id', id, '--listen', REPLICAS[id] ?? CONFIG, '--data', join(into, id)]
    running[id] = spawn(process.execPath, [command, 'server', ...args], { stdio: 'ignore' })
  }
  async function stop(id, signal) {
    running[id].kill(signal)
    await once(running[id], 'close')
  }
  process.on('exit', () => Object.values(running).forEach((child) => child.kill('SIGKILL')))
  function members() {
    const args = [command, 'status', '--config', CONFIG, '-o', 'json']
    return JSON.parse(execFileSync(process.execPath, args)).processes.filter(({ role }) => /primary|backup/.test(role))
  }

  for (const id of ['c1', ...Object.keys(REPLICAS)]) start(id)
  const db = await connect([CONFIG], { timeout: '60s' })
  await db.kv.put('before', 'committed')
  while (members().length < 3) await sleep(500)
  const primary = members().find(({ role }) => role === 'primary').id
  const backups = Object.keys(REPLICAS).filter((id) => id !== primary)

  await db.kv.put('before', 'committed')
  running.c1.kill('SIGSTOP')
  for (const id of backups) await stop(id, 'SIGKILL')
  const unanswered = db.kv.put('lost', 'never committed', { timeout: '2s' })
  if (await unanswered.then(Boolean, () => false)) throw new Error('the write was committed')
  await stop(primary, 'SIGKILL')
  await db.close()
  backups.forEach(start)
  running.c1.kill('SIGCONT')
  const later = await connect([CONFIG], { timeout: '60s' })
  await later.kv.put('after', 'committed')
  await later.close()
  start(primary)
  while (members().length < 3) await sleep(500)
  if (!existsSync(join(into, primary, 'set-aside'))) throw new Error('the former primary has set nothing aside')
  await Promise.all(Object.keys(running).map((id) => stop(id, 'SIGKILL')))
  return primary
}
