// Finds, starts, waits for and stops a third-party server. The server runs in its own process session.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import { kit } from './kit.ts'
import type { AtEnd } from './tool.ts'

const READY_MS = 20_000
const TERM_GRACE_MS = 5_000

/** Returns the path of the program, or undefined if it is not installed. */
export function findProgram(name: string): string | undefined {
  const dirs = (process.env['PATH'] ?? '').split(delimiter)
  return dirs.map((dir) => join(dir, name)).find(isExecutable)
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}

export interface Started {
  readonly pid: number
  stop(): Promise<void>
}

export function startServer(
  atEnd: AtEnd,
  program: string,
  args: readonly string[],
  endWith: NodeJS.Signals = 'SIGTERM',
): Started {
  const child = spawn(program, args, { detached: true, stdio: ['ignore', 'ignore', 'ignore'] })
  const exited = once(child, 'exit')
  const stop = async (): Promise<void> => {
    if (child.exitCode !== null || child.signalCode !== null) return
    child.kill(endWith)
    const timer = setTimeout(() => child.kill('SIGKILL'), TERM_GRACE_MS)
    await exited
    clearTimeout(timer)
  }
  atEnd(stop)
  return { pid: child.pid ?? 0, stop }
}

/** Polls `isReady` until it returns true. */
export async function untilReady(what: string, isReady: () => Promise<boolean>): Promise<void> {
  await (await kit()).until(`readiness of ${what}`, isReady, READY_MS)
}

/** Returns distinct ports below the ephemeral range, so that no outgoing connection takes one before its server does. */
export async function freePorts(count: number): Promise<number[]> {
  return (await kit()).freePorts(count)
}
