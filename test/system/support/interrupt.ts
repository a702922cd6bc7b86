// Kills a command in the middle of its work.
import type { ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { COMMAND, runNode } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'

export const KILL_AT = fileURLToPath(new URL('kill-at.cjs', import.meta.url))

/**
 * Runs a command on a host, and kills it at a step that kill-at.cjs describes, or else when it prints its result.
 * Resolves with whether it has ended or got that far.
 */
export async function interrupt(host: Host, args: readonly string[], step: number | string, countsSends = false) {
  const env = { ...host.env, KILL_AT: String(step), KILL_ON_SEND: countsSends ? '1' : '' }
  const onStarted = (child: ChildProcess) => void child.stdout!.once('data', () => child.kill('SIGKILL'))
  const command = ['--require', KILL_AT, COMMAND, ...args, '--data', host.dataDir]
  const { code, out } = await runNode(command, { env, onStarted, cwd: host.cwd }, host.prefix)
  return code !== null || out !== ''
}
