// Collects the examples of every --help, and runs one through a shell in a network namespace.
import { spawn } from 'node:child_process'
import type { Command } from 'commander'
import { buildProgram } from '../../../packages/cli/src/program.ts'
import { pause, within } from '../../kit/index.mjs'
import { shellEnv } from './shell.ts'

/** The distinct example lines of a command and its subcommands, without the remarks that follow some of them. */
export function helpExamples(command: Command = buildProgram()): string[] {
  let help = ''
  command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp()
  const block = /^Examples?:\n((?: {2}.*\n?)+)/m.exec(help)?.[1] ?? ''
  const own = block.split('\n').map((line) => line.trim().replace(/ {3,}.*$/, ''))
  return [...new Set([...own.filter((line) => line !== ''), ...command.commands.flatMap((each) => helpExamples(each))])]
}

/** Where an example runs. */
export interface Sandbox {
  readonly inNetwork: readonly string[]
  readonly cwd: string
  /** Stands for /var/lib/coppice. */
  readonly dataDir: string
  readonly env: Readonly<Record<string, string>>
}

/**
 * `exits`: the command ends by itself. `serves`: it runs servers, and is stopped once one has started.
 * `continues`: it runs for long, and is stopped after it has had a moment to fail.
 */
export type Lifetime = 'exits' | 'serves' | 'continues'

const STARTED = /ready: |listens on|joined as|running: |"event":"started"/
const MOMENT_MS = 1_000
const TIMEOUT_MS = 150_000

export interface Started {
  /** Undefined while it runs. */
  readonly code: number | null | undefined
  readonly output: string
  stop(): Promise<void>
}

/** Replaces the addresses and absolute paths of an example by those of the sandbox. */
function localised(line: string, { cwd, dataDir }: Sandbox): string {
  return line
    .replace(/\b10\.(\d+\.\d+\.\d+)/g, '127.$1')
    .replace(/(?<=\s)\/(var\/lib\/coppice|(?=\w))/g, (_, known) => (known === '' ? `${cwd}/root-` : dataDir))
}

export async function startExample(line: string, lifetime: Lifetime, sandbox: Sandbox, stdin = ''): Promise<Started> {
  const [program, ...args] = [...sandbox.inNetwork, 'bash', '-e', '-o', 'pipefail', '-c', localised(line, sandbox)]
  const child = spawn(program!, args, {
    cwd: sandbox.cwd,
    env: shellEnv({ HOME: sandbox.cwd, ...sandbox.env }),
    detached: true,
  })
  child.stdin.on('error', () => undefined).end(stdin)
  const state = { code: undefined as Started['code'], output: '', stop }
  const ended = new Promise<void>((resolve) => child.once('close', (code) => resolve(void (state.code = code))))
  const started = new Promise<void>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => STARTED.test((state.output += text)) && resolve())
  })
  async function stop(): Promise<void> {
    try {
      if (state.code === undefined) process.kill(-child.pid!, 'SIGTERM')
    } catch (error) {
      // The processes may have ended although 'close' has not been emitted yet.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
    await within(`the end of ${line}`, ended, TIMEOUT_MS)
  }
  const enough = lifetime === 'exits' ? ended : lifetime === 'serves' ? started : pause(MOMENT_MS)
  await within(line, Promise.race([ended, enough]), TIMEOUT_MS).catch(async (error: Error) => {
    await stop()
    throw new Error(`${error.message}: ${state.output}`)
  })
  return state
}
