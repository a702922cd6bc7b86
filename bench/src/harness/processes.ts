// Starts the processes that a benchmark needs beside its systems. All of them end with the benchmark.
import { fork, spawn } from 'node:child_process'
import type { AtEnd } from '../base/tool.ts'
import type { Call, Reply } from './client-process.ts'
import { stop } from './kit.ts'

type Ask<Workload> = <Name extends keyof Workload & string>(
  name: Name,
  ...args: Workload[Name] extends (...args: infer Args) => unknown ? Args : never
) => Promise<Workload[Name] extends (...args: never) => infer Result ? Awaited<Result> : never>

export type Client<Workload> = ReturnType<typeof startClient<Workload>>

/** Starts a process that imports the module `workload`. A `prefix` runs it elsewhere, such as in a network namespace. */
export function startClient<Workload>(atEnd: AtEnd, workload: string, prefix: readonly string[] = []) {
  const [execPath, ...execArgv] = [...prefix, process.execPath]
  const child = fork(new URL('client-process.ts', import.meta.url), [workload], { execPath, execArgv })
  const kill = (): Promise<void> => stop(child, 'SIGKILL')
  atEnd(kill)
  const pending = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>()
  let lastId = 0
  child.on('message', ({ id, result, error }: Reply) => {
    if (error === undefined) pending.get(id)?.resolve(result)
    else pending.get(id)?.reject(Object.assign(new Error(), error))
    pending.delete(id)
  })
  // Unlike `exit`, `disconnect` is emitted after the last message.
  child.once('disconnect', () =>
    pending.forEach(({ reject }) => reject(new Error(`the process of ${workload} has ended`))),
  )
  const ask = (name: string, ...args: unknown[]): Promise<unknown> =>
    new Promise((resolve, reject) => {
      pending.set(++lastId, { resolve, reject })
      child.send({ id: lastId, name, args } satisfies Call, (error) => error && reject(error))
    })
  /** `ask` calls a function that the module exports. Its arguments and its result are sent as JSON. */
  return { child, pid: child.pid!, ask: ask as Ask<Workload>, kill }
}

/** Starts a program in a session of its own, which gives it its own share of the CPU. Returns its pid. */
export function startProgram(atEnd: AtEnd, program: string, args: readonly string[]): number {
  const child = spawn(program, args, { detached: true, stdio: 'ignore' })
  atEnd(() => {
    // The program's own children would go on writing to its directory.
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGKILL')
    return stop(child, 'SIGKILL')
  })
  return child.pid!
}
