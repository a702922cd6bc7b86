// Notifications between Agenda's processes. Each message is written to the same key, and every process watches that
// key, so it receives each message once and in order.
import type { Kv } from '@coppice/vkv'
import { BaseNotificationChannel, type JobNotification, type JobStateNotification } from 'agenda'

type Message = { readonly job: JobNotification } | { readonly state: JobStateNotification }

/** The key that carries the messages. It must not change, because processes of earlier releases use it too. */
const CHANNEL = 'said'
/** Messages expire soon, because a process that starts later has no use for them. */
const TTL = '1m'
const DATES = new Set(['nextRunAt', 'timestamp', 'retryAt', 'lastRunAt', 'lastFinishedAt'])

export class CoppiceNotifications extends BaseNotificationChannel {
  readonly #kv: Kv
  #stop: AbortController | undefined

  constructor(kv: Kv) {
    super()
    this.#kv = kv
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
    this.clearReconnect()
    this.setState('connected')
    void this.#receive(watch, stop)
  }

  async disconnect(): Promise<void> {
    this.clearReconnect()
    this.#stop?.abort()
    this.#stop = undefined
    this.handlers.clear()
    this.stateHandlers.clear()
    this.setState('disconnected')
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

  async #receive(watch: ReturnType<Kv['watch']>, stop: AbortController): Promise<void> {
    try {
      for await (const event of watch) {
        if (event.type !== 'put') continue
        const message = JSON.parse(event.value, (name, value: unknown) =>
          DATES.has(name) && typeof value === 'string' ? new Date(value) : value,
        ) as Message
        void ('job' in message ? this.notifyHandlers(message.job) : this.notifyStateHandlers(message.state))
      }
    } catch (error) {
      if (stop.signal.aborted) return
      // Messages are lost until the watch has been restarted. No job is lost, because Agenda also polls.
      this.#stop = undefined
      this.emit('error', error)
      this.scheduleReconnect()
    }
  }
}
