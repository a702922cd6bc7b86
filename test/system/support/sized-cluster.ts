// Helpers for the tests of a cluster's size: a client that keeps writing, and questions to the hosts.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished } from 'vitest'
import { withoutSettings } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

const WRITER = fileURLToPath(new URL('steady-writer.mjs', import.meta.url))
export const STEP_MS = 180_000
/** Each look starts a process and several TLS handshakes. Without a pause, those starve the config servers. */
const LOOK_EVERY_MS = 3_000

export interface Writer {
  /** Resolves when a write that began after this call has been acknowledged. */
  more(): Promise<void>
  /** Stops writing, and expects that no call has failed and that no write is lost. */
  finish(): Promise<void>
}

/** `before` is a prefix that runs the client in a network namespace. */
export function startWriter(url: string, token: string, before: readonly string[] = []): Writer {
  const [program, ...args] = [...before, process.execPath, WRITER]
  const child = spawn(program!, args, { env: { ...withoutSettings(), COPPICE_URL: url, COPPICE_TOKEN: token } })
  onTestFinished(() => void child.kill('SIGKILL'))
  let [count, err] = [0, '']
  createInterface({ input: child.stdout }).on('line', () => count++)
  child.stderr.on('data', (text) => (err += text))
  const ended = new Promise((resolve) => child.once('close', resolve))
  return {
    async more() {
      const goal = count + 3
      await until('more writes', () => count >= goal || child.exitCode !== null, STEP_MS)
      expect(child.exitCode, err).toBeNull()
    },
    async finish() {
      child.stdin.end()
      expect(await ended, err).toBe(0)
    },
  }
}

/** Runs a command that must succeed, and returns its output. The timeout is long, because five hosts share few CPUs. */
export async function succeeds(host: Host, ...args: string[]): Promise<string> {
  // The command must reach its own timeout first, because it then says what it was waiting for.
  const { code, out, err } = await host.coppice([...args, '--timeout', `${STEP_MS}ms`], { timeoutMs: 2 * STEP_MS })
  const diagnosis = code === 0 ? '' : `doctor says: ${(await host.coppice(['doctor'])).out}`
  expect(code, `coppice ${args.join(' ')}: ${out}${err}${diagnosis}`).toBe(0)
  return out
}

/** The result of `coppice size`, with sorted ids. */
export async function layoutOf(host: Host): Promise<Record<string, unknown>> {
  const { size, voters, groups } = JSON.parse(await succeeds(host, 'size', '-o', 'json')) as {
    size: number | null
    voters: string[]
    groups: { group: string; members: string[] }[]
  }
  const members = groups.map(({ group, members: ids }) => [group, ids.toSorted().join(' ')])
  return { size, voters: voters.toSorted().join(' '), ...Object.fromEntries(members) }
}

export async function untilLayout(host: Host, expected: Record<string, unknown>): Promise<void> {
  const matches = async (): Promise<boolean> => {
    await sleep(LOOK_EVERY_MS)
    expect(await layoutOf(host)).toMatchObject(expected)
    return true
  }
  await until(`the layout ${JSON.stringify(expected)}`, matches, STEP_MS).catch(async (cause: unknown) => {
    throw new Error(`doctor says: ${(await host.coppice(['doctor'])).out}`, { cause })
  })
}

/** Waits until three config servers and three members answer the first host, all at addresses with this prefix. */
export async function untilWhole(hosts: readonly Host[], prefix = '', pauseMs = LOOK_EVERY_MS): Promise<void> {
  let status = ''
  const isWhole = async (): Promise<boolean> => {
    await sleep(pauseMs)
    status = (await hosts[0]!.coppice(['status', '-o', 'json'])).out
    const { processes } = JSON.parse(status) as { processes: { role: string; address: string }[] }
    const serving = processes.filter(({ role }) => ['leader', 'configsvc', 'primary', 'backup'].includes(role))
    return serving.length === 6 && processes.every(({ address }) => address.startsWith(prefix))
  }
  await until('whole cluster', isWhole).catch((cause: unknown) => {
    throw new Error(`the status is ${status}\nthe hosts logged:\n${hosts.map(({ err }) => err).join('\n')}`, { cause })
  })
}
