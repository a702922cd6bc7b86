// Runs a command line through a shell in which `coppice` is the built command, as a user pastes it.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { COMMAND, endOf, type Ran, type RunOptions, withoutSettings } from '../../kit/command.mjs'
import { within } from '../../kit/index.mjs'

const bin = mkdtempSync(join(tmpdir(), 'coppice-bin-'))
writeFileSync(join(bin, 'coppice'), `#!/bin/sh\nexec '${process.execPath}' '${COMMAND}' "$@"\n`, { mode: 0o755 })
process.once('exit', () => rmSync(bin, { recursive: true, force: true }))

/** An environment without the caller's Coppice settings, and with `coppice` on its PATH. */
export function shellEnv(more: RunOptions['env'] = {}): NodeJS.ProcessEnv {
  return {
    ...withoutSettings(),
    NO_COLOR: '1',
    ...more,
    PATH: `${bin}${delimiter}${more['PATH'] ?? process.env['PATH']}`,
  }
}

export function runShell(line: string, { cwd, env, stdin = '' }: RunOptions = {}): Promise<Ran> {
  const child = spawn('sh', ['-c', line], { cwd, env: shellEnv(env) })
  child.stdin.on('error', () => undefined).end(stdin)
  return within(`end of ${line}`, endOf(child), 120_000)
}
