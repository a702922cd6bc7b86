// The Coppice cluster through which the PostgreSQL nodes coordinate: "coppice dev" in a separate process.
import { execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'

const COMMAND = new URL('../../packages/cli/bin/coppice.js', import.meta.url).pathname
const REPLICAS = 3

/** Resolves when the cluster accepts writes. Replicas listen from `port` + 11 on. */
export async function startCluster({ dir, port }) {
  const data = join(dir, 'coppice')
  const options = ['dev', '--data', data, '--port', String(port), '--replicas', String(REPLICAS), '--spares', '1']
  const child = spawn(process.execPath, [COMMAND, ...options], { stdio: ['ignore', 'pipe', 'inherit'], detached: true })
  const gone = new Promise((resolve) => child.once('exit', resolve))
  await new Promise((resolve, reject) => {
    let said = ''
    child.stdout.on('data', (part) => {
      said += part
      if (/^ready/m.test(said)) resolve()
    })
    gone.then(() => reject(new Error(`the Coppice cluster did not start: ${said}`)))
  })
  return {
    etcd: Array.from({ length: REPLICAS + 1 }, (_, i) => `127.0.0.1:${port + 11 + i}`),
    /** Runs the coppice command on this cluster. */
    run: (...args) => promisify(execFile)(process.execPath, [COMMAND, ...args, '--data', data]),
    stop: async () => {
      child.kill('SIGINT')
      await gone
    },
  }
}
