// Notifications between Agenda's processes. Each message is written to the same key, and every process watches that
// key, so it receives each message once and in order.
import { setTimeout as sleep } from 'node:timers/promises'
import { CoppiceError, isPermanent, type Kv } from '@coppice/vkv'
import { BaseNotificationChannel, type JobNotification, type JobStateNotification } from 'agenda'

type Message = { readonly job: JobNotification } | { readonly state: JobStateNotification }

/** The key that carries the messages. It must not change, because processes of earlier releases use it too. */
const CHANNEL = 'said'
/** Messages expire soon, because a process that starts later has no use for them. */
const TTL = '1m'
const RESTART_MS = 250
const DATES = new Set(['nextRunAt', 'timestamp', 'retryAt', 'lastRunAt', 'lastFinishedAt'])

export class CoppiceNotifications extends BaseNotificationChannel {
  readonly #kv: Kv
  #stop: AbortController | undefined

  constructor(kv: Kv) {
    super()
    this.#kv = kv
    // Agenda 6.2.0 does not listen to its channel's errors, and an `error` event without a listener ends the process.
    this.on('error', (error) => {
      if (this.listenerCount('error') === 1)
        process.emitWarning(`Agenda's notifications: ${String(error)}`, 'CoppiceWarning')
    })
  }

  async connect(): Promise<void> {
    if (this.#stop !== undefined) return
    const stop = new AbortController()
    this.#stop = stop
    this.setState('connecting')
    const watch = this.#kv.watch(CHANNEL, { exact: true, signal: stop.signal })
    try {
      await watch.ready
    } catch (error) {
      this.#stop = undefined
      this.setState('error')
      throw error
    }
    this.setState('connected')
    void this.#follow(watch, stop.signal)
  }

  async disconnect(): Promise<void> {
    this.#stop?.abort()
    this.#stop = undefined
    this.handlers.clear()
    this.stateHandlers.clear()
    this.setState('disconnected')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disconnect()
  }

  publish(job: JobNotification): Promise<void> {
    return this.#send({ job })
  }

  publishState(state: JobStateNotification): Promise<void> {
    return this.#send({ state })
  }

  async #send(message: Message): Promise<void> {
    if (this.state !== 'connected') throw new Error('Cannot publish: the channel is not connected')
    await this.#kv.put(CHANNEL, JSON.stringify(message), { ttl: TTL })
  }

  /** Restarts the watch through an outage of any length. Messages are lost meanwhile, but no job: Agenda also polls. */
  async #follow(first: ReturnType<Kv['watch']>, signal: AbortSignal): Promise<void> {
    for (let watch = first; ; watch = this.#kv.watch(CHANNEL, { exact: true, signal, failFast: false })) {
      try {
        for await (const event of watch) if (event.type === 'put') this.#receive(event.value)
        return
      } catch (error) {
        if (signal.aborted || (error instanceof CoppiceError && error.code === 'CLOSED')) return
        if (!(error instanceof CoppiceError && error.retryable)) this.emit('error', error)
        if (isPermanent(error)) {
          this.#stop = undefined
          return this.setState('error')
        }
      }
      await sleep(RESTART_MS)
    }
  }

  #receive(text: string): void {
    const message = JSON.parse(text, (name, value: unknown) =>
      DATES.has(name) && typeof value === 'string' ? new Date(value) : value,
    ) as Message
    void ('job' in message ? this.notifyHandlers(message.job) : this.notifyStateHandlers(message.state))
  }
}
