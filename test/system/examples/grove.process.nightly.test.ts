// Follows the page "Run Grove by hand" word for word, on free ports, and compares the output with that of the page.
import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { root } from '../../../scripts/setup.mjs'
import { endOf } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'
import { runShell, shellEnv } from '../support/shell.ts'

/** A block of commands, and the block of output that follows it. */
const STEP = /^```sh\n([^`]*)^```\n(?:\n```text\n([^`]*)^```)?/gm
/** npx must find the command in the folder, and never in a registry. */
const env = { npm_config_offline: 'true', npm_config_update_notifier: 'false' }

/** A folder with the examples, in which `npx coppice` is this clone's command. */
function newFolder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-grove-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  mkdirSync(join(dir, 'node_modules/.bin'), { recursive: true })
  symlinkSync(join(root, 'bin/coppice.js'), join(dir, 'node_modules/.bin/coppice'))
  symlinkSync(join(root, 'examples'), join(dir, 'examples'))
  return dir
}

/** Runs a server as in a terminal of its own, which gets Ctrl-C at the end of the test. */
async function startServer(line: string, cwd: string): Promise<void> {
  const child = spawn('sh', ['-c', line], { cwd, env: shellEnv(env), detached: true })
  const ended = endOf(child)
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  onTestFinished(async () => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGINT')
    await ended
  })
  await until(line, () => (expect(output).toContain(' listens on '), true))
}

/** The lines of an output. Of a table's row, only what every run has: a server's role, or an epoch's members and cause. */
function linesOf(output: string): string[] {
  return output
    .trimEnd()
    .split('\n')
    .map((line) => {
      const cells = line.trim().split(/ {2,}/)
      const isEpoch = /^\d+$/.test(cells[0]!)
      return (isEpoch ? [...cells.slice(0, 3), cells.at(-1)!.split(':')[0]] : cells.slice(0, 2)).join(' | ')
    })
}

test('each command of the page succeeds, and prints what the page shows', { timeout: 300_000 }, async () => {
  let page = readFileSync(join(root, 'docs/grove.md'), 'utf8')
  for (const address of new Set(page.match(/127\.0\.0\.1:\d+/g))) page = page.replaceAll(address, await freeAddress())
  const steps = [...page.matchAll(STEP)]
  expect(steps).toHaveLength(9)
  const cwd = newFolder()
  const exported: string[] = []
  for (const [, commands = '', shown] of steps) {
    const lines = commands.trimEnd().split('\n')
    if (shown === undefined) {
      for (const line of lines) await startServer(line, cwd)
      continue
    }
    const follow = async (): Promise<true> => {
      const { code, out, err } = await runShell(['set -e', ...exported, ...lines].join('\n'), { cwd, env })
      expect(code, `${commands}${out}${err}`).toBe(0)
      expect(linesOf(out), out).toEqual(expect.arrayContaining(linesOf(shown)))
      expect(out + err).not.toMatch(/warning|downgrade|restore/i)
      return true
    }
    // A new replica registers a moment after it listens, which is sooner than a reader changes terminals.
    if (commands === 'npx coppice status\n') await until('the spare', follow)
    else await follow()
    exported.push(...lines.filter((line) => line.startsWith('export ')))
  }
})
