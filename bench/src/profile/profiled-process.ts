// Preloaded into every profiled process. SIGUSR2 starts a CPU profile, and the next SIGUSR2 writes it to
// PROFILES/PID.json, or to client.json.
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { join } from 'node:path'
import { PROFILES } from './places.ts'

const EVERY_US = 250
const dir = process.env[PROFILES]

if (dir !== undefined && existsSync(dir)) {
  // The profiler finds the process by this directory.
  mkdirSync(join(dir, String(process.pid)))
  const isClient = process.argv[1]?.includes('client-process') === true
  const file = join(dir, isClient ? 'client' : String(process.pid))
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.setSamplingInterval', { interval: EVERY_US })
  let runs = false
  process.on('SIGUSR2', async () => {
    runs = !runs
    if (runs) return void (await session.post('Profiler.start'))
    const { profile } = await session.post('Profiler.stop')
    // Write the file atomically, because another process is waiting for it.
    writeFileSync(`${file}.part`, JSON.stringify(profile))
    renameSync(`${file}.part`, `${file}.json`)
  })
}
