// Runs vitest once, shows its output, and returns its results.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'

/**
 * Uses the vitest that is installed in `cwd`. `files` are the `testResults` of its JSON report. The programs that tests
 * start find `node` first on their PATH.
 */
export async function runVitest(cwd, args, { node = process.execPath, env = {} } = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-vitest-'))
  const json = join(dir, 'report.json')
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${json}`]
  try {
    const child = spawn(node, ['node_modules/vitest/vitest.mjs', 'run', ...reporters, ...args], {
      cwd,
      env: { ...process.env, PATH: [dirname(node), process.env.PATH].join(delimiter), ...env },
      stdio: ['ignore', 'inherit', 'inherit'],
    })
    const stop = () => child.kill('SIGTERM')
    process.once('exit', stop)
    const [code] = await once(child, 'close').finally(() => process.off('exit', stop))
    const files = existsSync(json) ? JSON.parse(readFileSync(json, 'utf8')).testResults : []
    return { files, ok: code === 0 && files.length > 0 }
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}
