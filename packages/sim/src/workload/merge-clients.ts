// Processes that edit copies of one mergeable value independently and merge them into the store. Each process saves a
// request to its disk before sending it, and sends the same request again after a crash. At the end, every addition to
// the counter must count exactly once. No element may be lost, or reappear after its removal. Each process's elements
// must be in the order in which they were added. A duplicate of a copy, as from a backup, must be refused.
import { edit, counter, queue, record, set, textOf, type MergeAnswer, type MergeEdit } from '@coppice/mergeable/core'
import { Db } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const KEY = 'merged'
const TYPE = record({ count: counter(), members: set(), line: queue() })
type Value = typeof TYPE.empty
const COPIES = 3
const TIMEOUT_MS = 4_000
/**
 * The maximum number of elements that one copy adds. A limit is needed because a merge takes longer as the value grows.
 */
const MAX_ELEMENTS = 30

/** The durable state of a copy. */
interface Copy {
  readonly name: string
  lca: { readonly version: number; readonly value: Value }
  value: Value
  /** The request in flight, with the value that it carries. */
  sent: { readonly edit: MergeEdit; readonly id: string; readonly value: Value } | undefined
  requests: number
  /** The number of its merges that were answered. */
  merges: number
  elements: number
}

export class MergeClients {
  readonly #tasks: ClientTasks
  readonly #copies: readonly Copy[]
  #names = 0
  #added = 0
  readonly #members = new Set<string>()
  /** The number of requests that the store has applied. */
  merges = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
    const begin = {
      lca: { version: 0, value: TYPE.empty },
      value: TYPE.empty,
      sent: undefined,
      requests: 0,
      merges: 0,
      elements: 0,
    }
    this.#copies = Array.from({ length: COPIES }, (_, i) => ({ ...begin, name: `copy${i}` }))
  }

  start(): void {
    for (const copy of this.#copies) this.#spawn(copy)
  }

  #connect(role: string): { host: ClientHost; db: Db } {
    const { host, clerk } = this.#tasks.connect(`${role}-${++this.#names}`)
    return { host, db: new Db(clerk, { text: this.#tasks.cluster.text }) }
  }

  #spawn(copy: Copy): void {
    const { kernel } = this.#tasks.cluster
    const { host, db } = this.#connect(copy.name)
    kernel.after(host.random.between(500, 4_000), () => {
      if (this.#tasks.stopping) return
      this.#tasks.kill(host)
      this.#spawn(copy)
    })
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        if (host.random.chance(0.7)) this.#edit(copy, host)
        if (host.random.chance(0.4)) await this.#sync(copy, db)
        await host.sleep(host.random.exponential(60))
      }
      while (copy.sent !== undefined || !TYPE.equals(copy.value, copy.lca.value)) await this.#sync(copy, db)
      await db.close()
    })
  }

  #edit(copy: Copy, host: ClientHost): void {
    const { name } = copy
    const more = host.random.int(9) - 3
    this.#added += more
    copy.value = edit(TYPE, copy.value, { by: name, fresh: () => name }, ({ count, members, line }) => {
      count.add(more)
      const [oldest] = members.values as readonly string[]
      if (oldest !== undefined && host.random.chance(0.4)) {
        members.delete(oldest)
        this.#members.delete(oldest)
      }
      if (copy.elements === MAX_ELEMENTS) return
      const number = ++copy.elements
      members.add(`${name}/${number}`)
      this.#members.add(`${name}/${number}`)
      line.push([name, number])
    })
  }

  async #sync(copy: Copy, db: Db): Promise<void> {
    copy.sent ??= this.#request(copy, { version: copy.lca.version })
    const { sent } = copy
    let answer: MergeAnswer | undefined
    try {
      ;[answer] = await db.kv.merge([sent.edit], { idempotencyKey: sent.id, timeout: TIMEOUT_MS })
    } catch (error) {
      // The same request is sent again, whatever its outcome was.
      outcomeOf(error)
      return
    }
    if ('needLca' in answer!) copy.sent = this.#request(copy, { value: textOfValue(copy.lca.value) })
    else {
      const { lca } = copy
      this.#merged(copy, sent.value, answer!)
      // A group that may still have the previous release's format does not count merges.
      const isCounted =
        this.#tasks.cluster.plan.programs === 'newest' && TYPE.view(lca.value).count !== TYPE.view(sent.value).count
      if (isCounted && copy.merges % 4 === 0) await this.#sendAsDuplicate(sent.edit, db)
    }
  }

  /** Sends a merged edit again under another idempotency key, as a workspace does that was restored from a backup. */
  async #sendAsDuplicate(merged: MergeEdit, db: Db): Promise<void> {
    const answers = await db.kv.merge([merged], { timeout: TIMEOUT_MS }).catch((error) => void outcomeOf(error))
    if (answers === undefined) return
    const answer = answers[0]!
    const isRefused = 'conflict' in answer && answer.conflict.code === 'DUPLICATE_SENDER'
    check(isRefused, 'merge', () => `a duplicate of ${merged.sender!.id} is answered ${JSON.stringify(answer)}`)
  }

  #request(copy: Copy, lca: MergeEdit['lca']): NonNullable<Copy['sent']> {
    const incoming = { value: textOfValue(copy.value) }
    const sender = { id: copy.name, merges: copy.merges }
    const edit = { key: KEY, type: TYPE.name, lca, incoming, sender }
    return { edit, id: `${copy.name}, request ${++copy.requests}`, value: copy.value }
  }

  /**
   * Handles the reply to a merge. Edits that were made while the request was in flight are rebased onto the store's
   * merged value.
   */
  #merged(copy: Copy, sent: Value, answer: MergeAnswer): void {
    check('ok' in answer, 'merge', () => `${copy.name} is answered ${JSON.stringify(answer)}`)
    const { version, value } = answer as Extract<MergeAnswer, { ok: true }>
    const stored = value === undefined ? sent : TYPE.fromJson(JSON.parse(value))
    copy.value = TYPE.merge(sent, stored, copy.value)
    copy.lca = { version, value: stored }
    copy.sent = undefined
    copy.merges++
    this.merges++
  }

  /** The final check, after the healing and after every copy has synced. */
  finish(): void {
    const { host, db } = this.#connect('reader')
    this.#tasks.run(host, async () => {
      const stored = await db.kv.getMergeable(KEY, { timeout: this.#tasks.cluster.answerBoundMs })
      if (stored !== undefined) this.#judge(TYPE.fromJson(JSON.parse(stored.value)))
      await db.close()
    })
  }

  #judge(value: Value): void {
    const { count, members, line } = TYPE.view(value)
    check(count === this.#added, 'merge', () => `the counter is ${count}; ${this.#added} were added`)
    const found = new Set(members as readonly string[])
    const wrong = [...found, ...this.#members].filter((each) => !found.has(each) || !this.#members.has(each))
    check(wrong.length === 0, 'merge', () => `lost, or back from the dead: ${wrong.join(', ')}`)
    for (const { name, elements } of this.#copies) {
      const numbers = (line as readonly [string, number][]).filter(([by]) => by === name).map(([, number]) => number)
      const isRight = numbers.length === elements && numbers.every((number, i) => number === i + 1)
      check(isRight, 'merge', () => `the line has of ${name} ${numbers.join(', ')}, not 1 to ${elements}`)
    }
  }
}

function textOfValue(value: Value): string {
  return textOf(TYPE.toJson(value))
}
