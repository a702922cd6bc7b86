// Producers and workers of two queues. Workers fail, postpone, time out, pause, drain, close and crash. The model in the state machine
// checks the store; these clients check what a program sees (PROTOCOL 9, rules Q1 to Q11):
// - A job runs only with the data that was enqueued, and completes at most once.
// - An attempt's signal is aborted before the next attempt with its id starts.
// - No more handlers start in any period than the rate allows.
// - Once everything has healed, every job that nobody has cancelled or replaced is completed.
import { Db, type Job, type Queue } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check, Violation } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const QUEUES = ['mail', 'mail/urgent']
/** The first queue has a changing number of places, and the second one this rate. Nobody works on the cleared queue. */
const RATE = { max: 5, per: 300 }
const CLEARED = 'trash'
const WORKERS = 4
const TTL_MS = 1_000
const FATAL = new Error('no attempt can succeed')
const OPTIONS = { attempts: 3, backoff: (attempt: number, error: unknown) => error !== FATAL && 40 * (attempt - 1) }
/** The store must refuse this id, because it could still generate it. */
const FUTURE_ID = `@${2 ** 40}.0`
const ANY_VALUE = { parse: (value: unknown): unknown => value }

interface Data {
  readonly number: number
  readonly padding: string
}

interface Enqueued {
  readonly padding: string
  /** True if the job has an id that other jobs replace or cancel. */
  readonly isShared: boolean
  /** Whether the queue had its rate before this job. */
  readonly isRated: boolean
}

export class QueueClients {
  readonly #tasks: ClientTasks
  readonly #jobs: Enqueued[] = []
  /** The number of attempts that have started, by queue and id. */
  readonly #starts = new Map<string, number>()
  /** When the handlers under the rate have started. Undefined until it is set. */
  #ratedAt: number[] | undefined
  #names = 0
  #isFinishing = false
  /** The number of jobs that `job.complete` has completed, and of the attempts that have lost their jobs. */
  completed = 0
  lost = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (let i = 0; i < WORKERS; i++) this.#spawnWorker(QUEUES[i % QUEUES.length]!)
    for (const name of QUEUES) {
      const { host, db } = this.#connect('producer')
      this.#tasks.run(host, async () => {
        while (!this.#tasks.stopping) {
          await host.sleep(host.random.exponential(80))
          await this.#produce(host, db, db.queue<Data>(name, { attempts: host.random.pick([undefined, 2, 5]) })).catch(
            outcomeOf,
          )
        }
        await db.close()
      })
    }
  }

  /** Empties the queues, and compares the jobs that were enqueued with those that were completed. */
  finish(boundMs: number): void {
    this.#isFinishing = true
    const { host, db } = this.#connect('finisher')
    this.#tasks.run(host, async () => {
      for (const name of QUEUES) {
        const queue = db.queue<Data>(name, OPTIONS)
        const worker = queue.work(({ data, complete }) => complete(db.kv.txn().increment(`done/${data.number}`)), {
          concurrency: 32,
        })
        for (let waitedMs = 0; ; waitedMs += 200) {
          // A producer may still set a limit.
          await queue.limit(null, { timeout: boundMs })
          for await (const { id } of queue.dead({ timeout: boundMs })) await queue.retry(id, { timeout: boundMs })
          const counts = await queue.counts({ timeout: boundMs })
          if (Object.values(counts).every((count) => count === 0)) break
          check(waitedMs < boundMs + 10 * TTL_MS, 'I10', () => `the queue ${name} stays at ${JSON.stringify(counts)}`)
          await host.sleep(200)
        }
        await worker.close()
      }
      const keys = this.#jobs.flatMap((_, number) => [`made/${number}`, `done/${number}`])
      const values = await db.kv.getMany(keys, { timeout: boundMs })
      for (const [number, { isShared }] of this.#jobs.entries()) {
        const [made = '0', done = '0'] = values.slice(2 * number, 2 * number + 2)
        check(
          done === made || (isShared && done === '0'),
          'queue',
          () => `job ${number} was enqueued ${made} times, and completed ${done} times`,
        )
      }
      await db.close()
    })
  }

  async #produce({ random }: ClientHost, db: Db, queue: Queue<Data>): Promise<unknown> {
    const dice = random.next()
    const sharedId = `shared${random.int(3)}`
    if (dice < 0.1) return queue.cancel(sharedId)
    if (dice < 0.2) {
      for await (const { id } of queue.dead()) await queue.retry(id)
      return undefined
    }
    if (dice < 0.3) return this.#operate(random, db, queue)
    const txn = db.kv.txn().dynamic()
    if (random.chance(0.1)) txn.if('missing', { exists: true })
    for (let i = random.pick([0, 0, 0, 3]); i >= 0; i--) {
      const isShared = i === 0 && random.chance(0.3)
      // The last size does not fit into the reply to a claim.
      const padding = 'x'.repeat(random.pick([0, 0, 0, 0, 0, 0, 700, 700, 50_000]))
      const number =
        this.#jobs.push({ padding, isShared, isRated: queue.name === QUEUES[1] && this.#ratedAt !== undefined }) - 1
      const unsharedId = number % 32 === 31 ? FUTURE_ID : undefined
      const ifAbsent = isShared && random.chance(0.3)
      const options = { id: isShared ? sharedId : unsharedId, ifAbsent, delay: random.pick([0, 0, 0, 30, 400]) }
      txn.increment(`made/${number}`).enqueue(queue, { number, padding }, options)
    }
    return txn.commit()
  }

  async #operate(random: ClientHost['random'], db: Db, queue: Queue<Data>): Promise<unknown> {
    if (queue.name === QUEUES[0])
      return queue.changeLimit(
        random.pick(['pause', 'resume', 'resume', 'remove', 'remove', { running: random.int(4) }]),
      )
    await queue.limit({ rate: RATE })
    this.#ratedAt ??= []
    const cleared = db.queue(CLEARED)
    await cleared.enqueue(0, { id: String(random.int(5)), delay: random.pick([0, 500, 5_000]) })
    return cleared.clear({ state: random.pick(['ready', 'delayed']), olderThan: random.pick([0, 1_000, 3_000]) })
  }

  /** Runs a worker until it drains, closes or crashes, and then starts another. */
  #spawnWorker(name: string): void {
    const { host, db } = this.#connect('worker')
    const { random } = host
    this.#tasks.run(host, async () => {
      const options = { concurrency: random.pick([1, 4, 16, 16]), ttl: TTL_MS, timeout: 600 }
      const worker = db
        .queue<Data>(name, OPTIONS)
        .work((job) => this.#watched(this.#handle(host, db, name, job)), options)
      for (let dice = 1; dice > 0.15 && !this.#tasks.stopping; dice = random.next()) {
        if (dice < 0.25) host.pause(random.between(0, 3 * TTL_MS))
        await host.sleep(random.exponential(400))
      }
      check(worker.error === undefined, 'queue', () => `a worker has ended: ${worker.error!.message}`)
      if (!this.#tasks.stopping) this.#spawnWorker(name)
      if (random.chance(0.5)) this.#tasks.kill(host)
      else await settle(host, db.drain({ timeout: random.pick([Infinity, 50]) }))
    })
  }

  /** A worker takes any error of its handler for a failed attempt, so a violation must reach the run in another way. */
  #watched(handling: Promise<void>): Promise<void> {
    return handling.catch((error: unknown) => {
      if (error instanceof Violation) this.#tasks.failure ??= error
      throw error
    })
  }

  async #handle(host: ClientHost, db: Db, queue: string, job: Job<Data>): Promise<void> {
    const { number, padding } = job.data
    const known = this.#jobs[number]!
    check(padding === known.padding, 'queue', () => `job ${number} has other data than was enqueued`)
    if (known.isRated) this.#countStart()
    const name = `${queue} ${job.id}`
    const start = (this.#starts.get(name) ?? 0) + 1
    this.#starts.set(name, start)
    const signal = host.random.chance(0.7) ? job.signal : undefined
    await host.sleep(host.random.pick([0, 0, 20, 200, 200, 900]))
    const isAlone = this.#starts.get(name) === start
    // As with locks, the promise assumes that some clock reveals a suspension of the host.
    check(
      isAlone || job.signal.aborted || host.deceived,
      'queue',
      () => `job ${job.id} runs twice, and no signal is aborted`,
    )
    if (signal?.aborted === true) {
      this.lost++
      // An attempt that has lost its job may well return early.
      if (host.random.chance(0.5)) return
    }
    const dice = host.random.next()
    if (dice < 0.25) throw dice < 0.02 ? FATAL : new Error('the handler has failed')
    if (dice < 0.3) return job.postpone(host.random.pick([0, 30, 30]))
    if (dice < 0.35) return void (await job.complete(db.kv.txn().if('missing', { exists: true })))
    if (dice < 0.45) {
      const before = await job.transact(async (t) => {
        const done = await t.get(`done/${number}`)
        t.put(`done/${number}`, '1')
        return done
      })
      return check(before === undefined, 'queue', () => `job ${number} was completed twice`)
    }
    if (number % 4 === 0) {
      // The client evaluates this condition, which fails, so the job must keep running.
      const txn = db.kv.typed(ANY_VALUE).txn().if('missing', { value: 1 })
      await job.complete(txn.else((t) => t.put('failed', 1)))
    }
    const { results } = await job.complete(db.kv.txn().increment(`done/${number}`))
    check(results[0]?.value === 1, 'queue', () => `job ${number} was completed ${results[0]?.value} times`)
    this.completed++
  }

  /** The clocks of the servers may run fast. */
  #countStart(): void {
    const { now } = this.#tasks.cluster.kernel
    const recent = (this.#ratedAt = [...this.#ratedAt!.filter((at) => at > now - 0.9 * RATE.per), now])
    check(
      this.#isFinishing || recent.length <= RATE.max,
      'queue',
      () => `handlers have started at ${recent.join(', ')}`,
    )
  }

  #connect(role: string): { host: ClientHost; db: Db } {
    const { host, clerk } = this.#tasks.connect(`${role}${++this.#names}`)
    return { host, db: new Db(clerk, { text: this.#tasks.cluster.text }) }
  }
}

/** A drain's last chain of promises is longer than the kernel runs after one event, and no other client may be left. */
async function settle(host: ClientHost, draining: Promise<void>): Promise<void> {
  const state = { isDone: false }
  const drained = draining.finally(() => (state.isDone = true))
  drained.catch(() => undefined)
  while (!state.isDone) await host.sleep(100)
  await drained
}
