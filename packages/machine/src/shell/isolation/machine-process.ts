// The process that runs machines, as their replicas see it: a request always gets its response. If the process ends,
// another one gets the same state from the machine's redo log, and repeats the request without the task at fault.
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { Duplex, Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import type { AwaitProcess } from '@coppice/replica/server'
import { clearTimeout, setTimeout } from '@coppice/runtime'
import { Channel, CHANNEL_FD, encodeFrame, isWholeFrame, NO_BODY } from './frames.ts'
import type { Addressed, Culprit, Frame, OpenFailure, Program, Request, Response } from './frames.ts'

/** The number of processes that may end without a task being at fault, before the replica gives up. */
const MAX_UNEXPLAINED_ENDS = 3
/** How long a module may take to load. */
const DESCRIBE_TIMEOUT_MS = 120_000

function start(script: string, nodeFlags: readonly string[], ...args: string[]): ChildProcess {
  const main = fileURLToPath(new URL(script, import.meta.url))
  const child = spawn(process.execPath, [...nodeFlags, main, ...args], {
    stdio: ['ignore', 'inherit', 'inherit', 'pipe'],
    env: { ...process.env, TZ: 'UTC' },
  })
  // A process that has failed to start has no pid, and one that has ended has closed its sockets.
  for (const emitter of [child, ...(child.stdio ?? [])]) emitter?.on('error', () => undefined)
  return child
}

/** Starts a process for a MachineProcess, and resolves once its first machine will not have to wait for it to load. */
export async function startAhead(program: Program): Promise<ChildProcess> {
  const child = start('./main.ts', program.nodeFlags)
  if (child.pid === undefined) return child
  const socket = child.stdio[CHANNEL_FD] as Duplex
  socket.write(encodeFrame({ machine: 1, method: { name: 'open', program } } satisfies Addressed, NO_BODY))
  await new Promise<void>((resolve) => {
    let received = Buffer.alloc(0)
    socket.once('close', resolve).on('data', (data: Buffer) => {
      received = Buffer.concat([received, data])
      if (isWholeFrame(received)) resolve()
    })
  })
  return child
}

/** A module that never finishes loading must not outlive the server. */
const describing = new Set<() => void>()
function killDescribing(): void {
  for (const kill of describing) kill()
}

/** Loads a module in a process of its own, and returns the name and the version of its machine. */
export async function describeIn(
  file: string,
  nodeFlags: readonly string[],
): Promise<{ name: string; version: number }> {
  const child = start('./describe-main.ts', nodeFlags, file)
  const kill = (): void => void child.kill('SIGKILL')
  const timer = setTimeout(kill, DESCRIBE_TIMEOUT_MS)
  if (describing.add(kill).size === 1) process.on('exit', killDescribing)
  const ended = Promise.all([once(child, 'exit'), buffer(child.stdio[CHANNEL_FD] as Readable)])
  const [[code, signal], frame] = await ended.finally(() => {
    clearTimeout(timer)
    describing.delete(kill)
    if (describing.size === 0) process.off('exit', killDescribing)
  })
  if (frame.length === 0) throw new Error(`the module did not finish loading (${signal ?? `exit code ${code}`})`)
  const found = JSON.parse(frame.toString('utf8', 8)) as { name: string; version: number; problem?: string }
  if (found.problem !== undefined) throw new Error(found.problem)
  return found
}

/** Node.js has no public way to use the socket of a child process synchronously. */
interface Socket extends Readable {
  readonly _handle: { readonly fd: number; setBlocking(isBlocking: boolean): void }
}

/** A machine that a MachineProcess runs. */
export interface Guest {
  readonly program: Program
  readonly wait: AwaitProcess
  /** Returns the requests that bring a new process to the machine's current state. */
  history(): Iterable<Frame<Request>>
}

interface Running {
  readonly child: ChildProcess
  readonly socket: Socket
  readonly channel: Channel
  /** The numbers of the machines that have been opened in this process. */
  readonly numbers: Map<Guest, number>
  lastNumber: number
  /** The machines that the process has yet to close. */
  closed: number[] | undefined
}

/** The code tells the replica that its stored data is not at fault. */
const processError = (message: string): Error => Object.assign(new Error(message), { code: 'MACHINE_PROCESS' })

export class MachineProcess {
  readonly #freeBytes: (() => number | undefined) | undefined
  #running: Running | undefined
  #ahead: ChildProcess | undefined

  /** `ahead` is from `startAhead`. See `Request.freeBytes` for the second argument. */
  constructor(ahead?: ChildProcess, freeBytes?: () => number | undefined) {
    this.#freeBytes = freeBytes
    this.#ahead = ahead
  }

  /** Blocks until the request has its response. Also returns the tasks that were left out. */
  call(guest: Guest, request: Request, body: Uint8Array): Frame<Response> & { readonly culprits: readonly Culprit[] } {
    const culprits: Culprit[] = []
    for (let head = request, unexplained = 0; unexplained <= MAX_UNEXPLAINED_ENDS;) {
      const outcome = this.#open(guest) ? this.#exchange(guest, head, body) : undefined
      if (outcome !== undefined && 'head' in outcome) return { head: outcome.head, body: outcome.body, culprits }
      this.#kill()
      // A process that has ended without naming a task gets a successor that announces every task. A task is therefore
      // blamed for a crash only if it ends a fresh process, and not because somebody has killed the previous one.
      const isNamed = ({ index, part }: Culprit): boolean => index === outcome?.index && part === outcome.part
      if (outcome === undefined || culprits.some(isNamed)) unexplained++
      else culprits.push({ ...outcome, overrun: outcome.overrun ?? 'memory' })
      head = { ...request, culprits, mode: 'traced' }
    }
    throw processError(
      'the process of the state machine keeps ending outside a command: see its output, and check that the state fits into --max-old-space-size',
    )
  }

  /** Whether the process has no other machine. */
  isOnlyFor(guest: Guest): boolean {
    return this.#running?.numbers.size === 1 && this.#running.numbers.has(guest)
  }

  /** Frees a machine's state. The process ends with its last machine. */
  close(guest: Guest): void {
    const running = this.#running
    const number = running?.numbers.get(guest)
    if (running === undefined || number === undefined) return
    running.numbers.delete(guest)
    running.closed = [...(running.closed ?? []), number]
    if (running.numbers.size === 0) this.#kill()
  }

  #kill(): void {
    this.#running?.child.kill('SIGKILL')
    this.#running?.socket.destroy()
    this.#running = undefined
  }

  /** Makes sure that a process has the machine's current state. Returns false if that process has ended. */
  #open(guest: Guest): boolean {
    if (this.#running?.socket.destroyed === true) this.#kill()
    const running = (this.#running ??= this.#start(guest.program))
    if (running === undefined) return false
    if (running.numbers.has(guest)) return true
    running.numbers.set(guest, ++running.lastNumber)
    const opening = { head: { method: { name: 'open', program: guest.program } }, body: NO_BODY } as const
    try {
      return [opening, ...guest.history()].every(
        ({ head, body }) => 'head' in (this.#exchange(guest, head, body) ?? {}),
      )
    } catch (error) {
      this.close(guest)
      throw error
    }
  }

  #start({ nodeFlags }: Program): Running | undefined {
    const child = this.#ahead ?? start('./main.ts', nodeFlags)
    this.#ahead = undefined
    if (child.pid === undefined) return undefined
    const socket = child.stdio[CHANNEL_FD] as Socket
    if (socket.destroyed) return undefined
    // oxlint-disable-next-line no-underscore-dangle
    const handle = socket._handle
    handle.setBlocking(true)
    return { child, socket, channel: new Channel(handle.fd), numbers: new Map(), lastNumber: 0, closed: undefined }
  }

  /** Returns the response. If the process ends instead, returns the last task that it has named, if any. */
  #exchange(guest: Guest, request: Request, body: Uint8Array): Frame<Response> | Culprit | undefined {
    const running = this.#running!
    const { child, channel, numbers, closed } = running
    return guest.wait(child.pid!, () => {
      channel.write(
        { ...request, freeBytes: this.#freeBytes?.(), machine: numbers.get(guest)!, closed } satisfies Addressed,
        body,
      )
      running.closed = undefined
      for (let named: Culprit | undefined; ;) {
        const frame = channel.read<Response | Culprit | OpenFailure>()
        if (frame === undefined) return named
        if ('status' in frame.head) return frame as Frame<Response>
        if ('problem' in frame.head) throw processError(`the state machine cannot be loaded: ${frame.head.problem}`)
        named = frame.head
      }
    })
  }
}
