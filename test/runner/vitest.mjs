// Runs vitest once, shows its output, and returns its results.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { constants, setPriority, tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'

/**
 * Uses the vitest that is installed in `cwd`. `files` are the `testResults` of its JSON report. The programs that tests
 * start find this Node first on their PATH. A run in the `background` has the lowest priority, and shows its output at its end.
 */
export async function runVitest(cwd, args, { env = {}, background = false } = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-vitest-'))
  const json = join(dir, 'report.json')
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${json}`]
  const output = background ? 'pipe' : 'inherit'
  try {
    const child = spawn(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...reporters, ...args], {
      cwd,
      env: { ...process.env, PATH: [dirname(process.execPath), process.env.PATH].join(delimiter), ...env },
      stdio: ['ignore', output, output],
      detached: background,
    })
    if (background) lowerPriority(child.pid)
    const held = []
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => held.push(chunk))
    // A terminal's signals do not reach a detached process group.
    const stop = () => (background ? process.kill(-child.pid, 'SIGTERM') : child.kill('SIGTERM'))
    process.once('exit', stop)
    const [code] = await once(child, 'close').finally(() => process.off('exit', stop))
    process.stdout.write(Buffer.concat(held))
    const files = existsSync(json) ? JSON.parse(readFileSync(json, 'utf8')).testResults : []
    return { files, ok: code === 0 && files.length > 0 }
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

/** Linux first divides CPU time between sessions, and many servers have their own, so the session is lowered too. */
function lowerPriority(pid) {
  const { PRIORITY_LOW } = constants.priority
  setPriority(pid, PRIORITY_LOW)
  const session = `/proc/${pid}/autogroup`
  if (existsSync(session)) writeFileSync(session, String(PRIORITY_LOW))
}
