// Runs the benchmarks' small helper programs, each in its own process, and receives their results.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { AtEnd } from './tool.ts'

export function startScript(atEnd: AtEnd, script: URL, ...args: readonly (string | number)[]): ChildProcess {
  const child = fork(fileURLToPath(script), args.map(String))
  atEnd(() => {
    child.kill()
  })
  return child
}

/** Resolves with the child's next message. */
export async function nextMessage<T>(child: ChildProcess): Promise<T> {
  const received = new AbortController()
  const { signal } = received
  const ended = once(child, 'disconnect', { signal }).then(() => {
    throw new Error('a process ended before it had measured anything')
  })
  try {
    const [message] = (await Promise.race([once(child, 'message', { signal }), ended])) as [T]
    return message
  } finally {
    received.abort()
  }
}
