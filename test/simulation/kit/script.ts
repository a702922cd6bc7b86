// The toolkit for directed (hand-written) scenarios. A script can wait for states of the simulated cluster, drop chosen
// messages, and send requests to chosen replicas. A scenario is one sequential async function in simulated time. A
// scenario's delays are derived from the protocol's timing parameters, and are never guessed.
import type { Clerk } from '@coppice/clerk/core'
import { CoppiceError, NEW_GROUP_PARAMS, readU32 } from '@coppice/protocol'
import type { Epoch, Message, NodeId } from '@coppice/protocol'
import {
  type Cluster,
  type ClientHost,
  type ConfigHost,
  type ReplicaHost,
  type Link,
  check,
  Violation,
  type Nemesis,
  type Plan,
  Calls,
  type Ending,
  opsOf,
  type Workload,
} from '@coppice/sim/internal/kit'
import { decodeGetReply, encodeGet } from '@coppice/vkv/core'
import type { Scenario } from '../directed/index.ts'

/** A plan in which nothing happens except what the scenario does. */
export const QUIET: Partial<Plan> = {
  clients: 0,
  configServers: 3,
  wanted: 3,
  spares: 0,
  params: NEW_GROUP_PARAMS,
  passMode: 'share',
  poison: false,
  programs: 'newest',
  sleeps: 'none',
  fifo: true,
  acrossRestarts: false,
  latencyMs: 0.3,
  diskMs: 0.6,
  snapshotEveryBytes: 1_000_000,
  minLogBytesKept: 1_000_000,
  healMs: 7_000,
  endsHeard: false,
  rests: false,
  idles: false,
  keys: 1,
  verifier: false,
}

type Sent = (from: NodeId, to: NodeId, message: Message) => boolean

/**
 * Creates a scenario that runs `body` once all members have activated the first epoch. `body` must finish before the
 * plan's `healMs`.
 */
export function scripted(name: string, body: (s: Script) => Promise<void>, plan: Partial<Plan> = {}): Scenario {
  const play = (c: Cluster, _n: Nemesis, w: Workload): void => {
    const script = new Script(c, w)
    script.tell(body)
  }
  return { name, plan: { ...QUIET, ...plan }, play }
}

/** Returns the error code with which `work` fails, or undefined if it succeeds. */
export async function refusalOf(work: Promise<unknown>): Promise<string | undefined> {
  try {
    await work
    return undefined
  } catch (error) {
    if (error instanceof CoppiceError) return error.code
    throw error
  }
}

export class Script {
  readonly c: Cluster
  readonly w: Workload
  readonly #host: ClientHost
  readonly #lost: Sent[] = []
  readonly #listeners: ((from: NodeId, to: NodeId, message: Message) => void)[] = []
  #values = 0

  constructor(c: Cluster, w: Workload) {
    this.c = c
    this.w = w
    this.#host = c.newClient('script')
    c.kernel.at(c.plan.healMs, () => this.#lost.splice(0))
    const send = c.network.send.bind(c.network)
    c.network.send = (from, to, message) => {
      for (const onMessage of [...this.#listeners]) onMessage(from.id, to, message)
      if (!this.#lost.some((isLost) => isLost(from.id, to, message))) send(from, to, message)
    }
  }

  tell(body: (s: Script) => Promise<void>): void {
    let ended = false
    this.c.kernel.at(this.c.plan.healMs - 1, () => {
      check(ended, 'I10', () => 'the scenario does not come to its end')
    })
    this.#host.run(() => {
      this.#begin(body).then(
        () => (ended = true),
        (error: unknown) => {
          const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
          this.w.tasks.failure ??= error instanceof Violation ? error : new Violation('client', text)
        },
      )
    })
  }

  async #begin(body: (s: Script) => Promise<void>): Promise<void> {
    await this.until(() => this.running(1))
    await this.sleep(300)
    await body(this)
  }

  sleep(ms: number): Promise<void> {
    return this.#host.sleep(ms)
  }

  /** Polls `condition` every half millisecond for at most `withinMs`, and returns whether it became true. */
  async until(condition: () => boolean, withinMs = Infinity): Promise<boolean> {
    for (let waited = 0; !condition(); waited += 0.5) {
      if (waited >= withinMs) return false
      await this.sleep(0.5)
    }
    return true
  }

  /**
   * Whether `epoch` or a later epoch is running. That means that the config service has chosen the epoch, its members
   * have activated it, and it has a primary.
   */
  running(epoch: Epoch): boolean {
    const chosen = this.c.oracle.registers.newest
    if (chosen === undefined || chosen.epoch < epoch || this.c.primary === undefined) return false
    return this.members.every((r) => r.view?.activated === true && r.view.meta.epoch === chosen.epoch)
  }

  /** Members of the chosen epoch, primary first. */
  get members(): ReplicaHost[] {
    return (this.c.oracle.registers.newest?.members ?? []).map((id) => this.replica(id))
  }
  replica(id: NodeId): ReplicaHost {
    return this.c.replicas.find((r) => r.id === id)!
  }
  get leader(): ConfigHost {
    return this.c.leader!
  }

  /**
   * Drops every message between servers for which `isLost` returns true. The dropping ends when the returned function
   * is called, or when all faults are healed.
   */
  lose(isLost: Sent): () => void {
    this.#lost.push(isLost)
    return () => {
      const at = this.#lost.indexOf(isLost)
      if (at >= 0) this.#lost.splice(at, 1)
    }
  }
  /** Drops all messages of these kinds, from any sender. */
  loseKinds(...kinds: Message['kind'][]): () => void {
    return this.lose((_from, _to, message) => kinds.includes(message.kind))
  }
  /** Passes every message to `listen` when it is sent, even if it is lost. */
  onMessage(listen: (from: NodeId, to: NodeId, message: Message) => void): () => void {
    this.#listeners.push(listen)
    return () => this.#listeners.splice(this.#listeners.indexOf(listen), 1)
  }

  /** Partitions `id` from `others` in both directions. */
  cut(id: NodeId, others: readonly NodeId[]): void {
    for (const other of others) {
      if (other === id) continue
      this.c.network.block(id, other)
      this.c.network.block(other, id)
    }
  }
  join(id: NodeId, others: readonly NodeId[]): void {
    for (const other of others) {
      this.c.network.unblock(id, other)
      this.c.network.unblock(other, id)
    }
  }

  /** Crashes hosts. The hosts stay down until the scenario starts them or all faults are healed. */
  crash(...hosts: readonly { crash(): void }[]): void {
    for (const host of hosts) host.crash()
  }

  /**
   * Makes another config server the leader immediately, while the old leader still believes that it leads. To achieve
   * this, one server is partitioned from the leader and becomes a candidate. The third server is restarted, so that it
   * knows of no leader and votes for the candidate. `atOnce` runs immediately before the election succeeds.
   */
  async coup(atOnce: (newLeader: ConfigHost) => void): Promise<ConfigHost> {
    const old = this.leader
    const [rival, voter] = this.c.configs.filter((h) => h !== old) as [ConfigHost, ConfigHost]
    this.c.network.block(old.id, rival.id)
    let stood = false
    const cutOff = (): void => {
      this.cut(old.id, [voter.id])
      hear()
      atOnce(rival)
    }
    const hear = this.lose(
      (from, to, { kind }) => stood && from === old.id && to === voter.id && kind !== 'preVoteReply',
    )
    const deaf = this.onMessage((from, to, message) => {
      // The restarted server votes at once only if the old leader has answered its first question (M3).
      if (stood && message.kind === 'preVoteReply' && from === old.id && to === voter.id) this.c.kernel.after(0, cutOff)
      if (stood || message.kind !== 'preVote' || from !== rival.id || to !== voter.id) return
      stood = true
      voter.crash()
      voter.start()
    })
    await this.until(() => rival.view?.isLeader === true)
    deaf()
    return rival
  }

  /** A client with a clerk of its own. */
  client(name: string): Scripted {
    const { host, clerk } = this.w.tasks.connect(name)
    return new Scripted(this, host, clerk, new Calls(clerk, name, this.w.tasks.history, this.c.bytes))
  }

  /**
   * Creates a reader that sends its reads to one replica, whatever that replica's role. The answers are recorded in the
   * history.
   */
  reader(replica: ReplicaHost): Reader {
    return new Reader(this.c, this.w, replica)
  }

  /** A value that no other write has. */
  fresh(): string {
    return `<s${++this.#values}>`
  }
}

export class Scripted {
  readonly host: ClientHost
  readonly clerk: Clerk
  readonly calls: Calls
  readonly #script: Script

  constructor(script: Script, host: ClientHost, clerk: Clerk, calls: Calls) {
    this.#script = script
    this.host = host
    this.clerk = clerk
    this.calls = calls
  }

  put(key: string, timeoutMs = 10_000, bytes = 0): Promise<Ending> {
    const tag = this.#script.fresh().padEnd(bytes, '.')
    return this.calls.put(key, this.#script.c.sized(tag), tag, timeoutMs)
  }

  /** Makes `count` sequential puts, which must succeed. */
  async puts(key: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const ending = await this.put(key)
      check(ending === 'ok', 'I10', () => `a put of the scenario ends with ${ending}`)
    }
  }
}

export class Reader {
  readonly #c: Cluster
  readonly #w: Workload
  readonly #name: string
  readonly #link: Link
  readonly #host: ClientHost
  #reads = 0

  constructor(c: Cluster, w: Workload, replica: ReplicaHost) {
    this.#c = c
    this.#w = w
    this.#name = `reader-of-${replica.id}`
    this.#host = c.newClient(this.#name)
    this.#link = this.#host.dial(replica.address)
  }

  leave(): void {
    this.#link.close()
  }

  /** Returns the value, null if the key is absent, or undefined if the read was rejected or not answered. */
  read(key: string, withinMs: number): Promise<string | null | undefined> {
    const { bytes } = this.#c
    const name = new Uint8Array(key.length)
    bytes.writeLatin1(name, key, 0)
    const call = this.#w.tasks.history.begin(this.#name, 'read', key, undefined)
    const firstReadId = ++this.#reads
    return new Promise((resolve) => {
      const cancel = this.#host.clock.after(withinMs, () => resolve(undefined))
      this.#link.onMessage = (message) => {
        if (message.kind !== 'readReplies' && message.kind !== 'refused') return
        if (message.kind === 'refused' ? message.firstId !== firstReadId : message.firstReadId !== firstReadId) return
        cancel()
        if (message.kind === 'refused') return resolve(undefined)
        const { replies } = message
        const length = readU32(replies.buffer, replies.start + 4)
        const found = decodeGetReply(replies.buffer.slice(replies.start + 8, replies.start + 8 + length))
        const value = found === undefined ? null : bytes.latin1(found.value, 0, found.value.length)
        this.#w.tasks.history.end(
          call,
          'ok',
          value,
          found === undefined ? undefined : { version: found.version, value },
        )
        resolve(value)
      }
      this.#link.send({
        kind: 'reads',
        firstReadId,
        minEpoch: 0,
        minIndex: 0,
        stale: false,
        count: 1,
        ops: opsOf(encodeGet(name)),
      })
    })
  }
}
