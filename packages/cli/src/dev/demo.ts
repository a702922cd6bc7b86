// Runs the bank demo (scripts/bank.mjs) as a child of a dev cluster, and forwards its output with a prefix.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { showProgress } from '@coppice/server/internal/base'
import { fileOfCheckout } from '../base/checkout.ts'
import { note, paint } from '../base/output.ts'

const ATTACHED = fileURLToPath(new URL('./attached.ts', import.meta.url))
/** The line that the demo prints every second. */
const COUNTS = /^(\d+ transfers) \(.*\), (.*)$/
const TERM_GRACE_MS = 3_000

export interface Demo {
  stop(): Promise<void>
}

/**
 * Starts the demo. Outside a source checkout the script does not exist, so this prints a note and returns undefined.
 */
export function startDemo(configAddresses: readonly string[]): Demo | undefined {
  const script = fileOfCheckout('scripts/bank.mjs')
  if (script === undefined) {
    note('no demo: scripts/bank.mjs is only in the source checkout')
    return undefined
  }
  note('running the bank demo on this cluster; "npx coppice dev" runs the cluster alone')
  const child = spawn(process.execPath, [ATTACHED, script, '--config', configAddresses.join(',')], {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: { ...process.env, COPPICE_CONFIG: configAddresses.join(',') },
  })
  const forward = (printed: string): void => {
    const line = printed.replace(/^bank: /, '')
    const [, transfers, audits] = COUNTS.exec(line) ?? []
    if (transfers === undefined) return note(`${paint('cyan', 'bank │', process.stderr)} ${line}`)
    // The last line always has the dashboard's address. A terminal redraws that line, so nothing else scrolls away.
    const page = `http://${configAddresses[0]}/`
    if (process.stderr.isTTY) showProgress(`${page} │ ${transfers}, ${audits}`)
    else note(`bank │ ${line} │ look: ${page}`)
  }
  for (const stream of [child.stdout, child.stderr]) createInterface({ input: stream! }).on('line', forward)
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()))
  let stopping = false
  child.once('exit', (code, signal) => {
    if (!stopping) note(`the bank demo exited (${signal ?? `exit code ${code}`})`)
  })
  return {
    async stop() {
      stopping = true
      child.kill('SIGTERM')
      const timer = setTimeout(() => child.kill('SIGKILL'), TERM_GRACE_MS)
      await ended
      clearTimeout(timer)
    },
  }
}
