// The parent's handle on one client process, through which it sends and receives messages.
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { RecordedData } from './recorder.ts'
import type { ClientSpec, FromClient, ToClient } from './spec.ts'

const SCRIPT = fileURLToPath(new URL('./client-process.ts', import.meta.url))

const CLOSE_MS = 3_000

type MessageOf<K extends FromClient['kind']> = Extract<FromClient, { kind: K }>

export class Client {
  /** The number of operations completed so far in the measurement window. */
  operations = 0
  readonly #process: ChildProcess
  readonly #received = new Map<FromClient['kind'], FromClient>()
  #waiting: (() => void)[] = []
  #failure: ExitError | undefined

  constructor(spec: ClientSpec) {
    // Results arrive as IPC messages. Only the child's stderr is shown to the user.
    this.#process = fork(SCRIPT, [], { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
    this.#process.on('message', (message: FromClient) => {
      if (message.kind === 'failed') this.#failure ??= new ExitError(message.exitCode, message.message)
      else if (message.kind === 'progress') this.operations = message.operations
      this.#received.set(message.kind, message)
      this.#wake()
    })
    this.#process.once('error', (error) => {
      this.#failure ??= failure(error.message)
      this.#wake()
    })
    // Unlike `exit`, `disconnect` is emitted after the last message.
    this.#process.once('disconnect', () => {
      this.#failure ??= failure('a client process ended unexpectedly')
      this.#wake()
    })
    this.#send({ kind: 'prepare', spec })
  }

  run(): void {
    this.#send({ kind: 'run' })
  }

  /** Resolves once the process has sent a message of this kind. Rejects if the process has failed. */
  async receive<K extends FromClient['kind']>(kind: K): Promise<MessageOf<K>> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure
      const message = this.#received.get(kind)
      if (message !== undefined) return message as MessageOf<K>
      await new Promise<void>((resolve) => this.#waiting.push(resolve))
    }
  }

  /**
   * Returns the process's measurements. It first waits until the process has closed its connections, and kills the
   * process if that takes longer than CLOSE_MS.
   */
  async result(): Promise<RecordedData> {
    const { data } = await this.receive('result')
    const timer = setTimeout(() => this.stop(), CLOSE_MS)
    await this.receive('closed').catch(() => undefined)
    clearTimeout(timer)
    return data
  }

  stop(): void {
    this.#process.kill('SIGKILL')
  }

  #send(message: ToClient): void {
    this.#process.send(message, (error) => {
      if (error !== null) this.#failure ??= failure(error.message)
    })
  }

  #wake(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const wake of waiting) wake()
  }
}

function failure(message: string): ExitError {
  return new ExitError(EXIT.error, message)
}
