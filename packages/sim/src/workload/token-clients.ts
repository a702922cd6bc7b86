// Programs whose access tokens are revoked while they work (PROTOCOL 10). One program uses a clerk. Another, called the
// visitor, sends every kind of request to every server, including spares and config servers. oracle/token-witness.ts
// checks the replies (I11).
import type { ClientToConfig, ClientToReplica, Message } from '@coppice/protocol'
import { DEFAULT_GROUP } from '@coppice/protocol'
import { encodeGet, encodePut, STREAM_KEYS } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import type { Host } from '../hosts/host.ts'
import type { Link } from '../kernel/links.ts'
import { check } from '../kernel/violation.ts'
import { Calls, outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'
import { opsOf } from './questions.ts'
import { TokenOwner } from './token-owner.ts'

/** A prefix that no token may access. */
const FOREIGN = 'foreign/'

/** One access token, from its creation until some time after its revocation. */
interface Life {
  readonly id: string
  readonly hash: string
  /** True once the call that revokes the token has returned. */
  over: boolean
  /** True once no client tries the token any more. */
  forgotten: boolean
}

export class TokenClients {
  readonly #tasks: ClientTasks
  #tokens = 0
  #values = 0
  revoked = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (const name of ['owner1', 'owner2']) {
      const owner = this.owner(name)
      const { host } = owner
      this.#tasks.run(host, async () => {
        while (!this.#tasks.stopping) {
          const life = await this.begin(owner)
          if (life === undefined) return
          await host.sleep(host.random.exponential(400))
          await this.end(owner, life)
          await host.sleep(host.random.exponential(150))
          life.forgotten = true
        }
      })
    }
  }

  owner(name: string): TokenOwner {
    const { cluster } = this.#tasks
    return new TokenOwner(cluster, name, () => this.#tasks.stopping)
  }

  /** Creates a token that is used from now on. Returns undefined if the run ends before that is possible. */
  async begin(owner: TokenOwner): Promise<Life | undefined> {
    const number = ++this.#tokens
    const id = `token-${number}`
    const hash = await owner.create(id, number)
    if (hash === undefined) return undefined
    const life: Life = { id, hash, over: false, forgotten: false }
    this.#program(life)
    this.#visitor(life)
    return life
  }

  async end(owner: TokenOwner, life: Life): Promise<void> {
    await owner.revoke(life.id, life.hash)
    life.over = true
    this.revoked++
  }

  /** Checks that nothing was executed that a token did not allow. */
  checkLedger(executions: ReadonlyMap<string, number>): void {
    for (const operation of executions.keys())
      check(!operation.includes(FOREIGN), 'I11', () => `a token wrote what it may not: ${operation}`)
  }

  #program(life: Life): void {
    const { host, clerk } = this.#tasks.connect(`program-${life.id}`, undefined, { kind: 'token', hash: life.hash })
    const calls = new Calls(clerk, host.id, this.#tasks.history, this.#tasks.cluster.bytes)
    const key = `${life.id}/a`
    // Start a watch, so that the oracle (token-witness.ts) can check that the watch ends after the token is revoked.
    const watch = { stream: STREAM_KEYS, topic: this.#bytes(`${life.id}/`), exact: false, from: 0 }
    this.#tasks.run(host, async () => {
      clerk.watch(watch, { changes: () => undefined, end: () => undefined })
      while (!life.forgotten) {
        const { over } = life
        const isDone = await this.#call(calls, key, host)
        check(!over || !isDone, 'I11', () => `${host.id} is served after the revoke of its token returned`)
        await host.sleep(host.random.exponential(20))
      }
      await clerk.close()
    })
  }

  async #call(calls: Calls, key: string, host: ClientHost): Promise<boolean> {
    const dice = host.random.next()
    if (dice < 0.5) {
      const value = `${key}<p${++this.#values}>`
      return (await calls.put(key, value, `<p${this.#values}>`, 1_000)) === 'ok'
    }
    if (dice < 0.8) return (await calls.get(key, 1_000)) !== undefined
    try {
      await calls.clerk.read(encodeGet(this.#bytes(key)), { timeoutMs: 1_000, stale: true })
      return true
    } catch (error) {
      outcomeOf(error)
      return false
    }
  }

  #visitor(life: Life): void {
    const { cluster } = this.#tasks
    const host = cluster.newClient(`visitor-${life.id}`, { kind: 'token', hash: life.hash })
    const links = new Map<Host, Link>()
    this.#tasks.run(host, async () => {
      for (let round = 1; !life.forgotten; round++) {
        for (const server of cluster.hosts) {
          if (host.random.chance(0.5)) continue
          const link = links.get(server) ?? this.#visit(host, server, life, () => links.delete(server))
          links.set(server, link)
          for (const question of server.role === 'config' ? ofConfig(round, life) : this.#ofReplica(round, life))
            link.send(question)
        }
        await host.sleep(host.random.exponential(80))
      }
      for (const link of links.values()) link.close()
    })
  }

  #visit(host: ClientHost, server: Host, life: Life, onClose: () => void): Link {
    const link = host.dial(server.address)
    link.onClose = onClose
    link.onMessage = (message) => this.#onMessage(link, life, message)
    return link
  }

  /**
   * Handles a server's message to the visitor, which is the client that sends raw requests to every server. Once
   * registered, the visitor makes two writes: one that its token allows, and one that the token forbids.
   */
  #onMessage(link: Link, life: Life, message: Message): void {
    check(message.kind !== 'adminAnswer' || message.result === null, 'I11', () => {
      return `${link.serverId} lets a token without the scope admin change the cluster`
    })
    if (message.kind !== 'registered') return
    const { clerkId } = message
    for (const [i, key] of [`${life.id}/b`, FOREIGN + life.id].entries()) {
      const ops = opsOf(encodePut(this.#bytes(key), this.#bytes(`<v${++this.#values}>`)))
      link.send({ kind: 'requests', clerkId, firstRequestId: i + 1, firstIncomplete: 1, count: 1, ops })
    }
  }

  #ofReplica(round: number, life: Life): ClientToReplica[] {
    const ops = opsOf(encodeGet(this.#bytes(`${life.id}/a`)))
    const read = { kind: 'reads' as const, minEpoch: 0, minIndex: 0, count: 1, ops }
    const watch = { stream: STREAM_KEYS, exact: false, topic: this.#bytes(`${life.id}/`), credit: 1_000_000 }
    return [
      { ...read, firstReadId: 2 * round, stale: true },
      { ...read, firstReadId: 2 * round + 1, stale: false },
      { kind: 'unwatch', watchId: round - 1 },
      { kind: 'watch', watchId: round, from: round % 2, ...watch },
      { kind: 'register', nonce: this.#bytes(`${life.id} ${round}`.padEnd(16)) },
      { kind: 'status', requestId: 3 * round },
      { kind: 'time', requestId: 3 * round + 1 },
      { kind: 'getConfig', requestId: 3 * round + 2, group: DEFAULT_GROUP },
    ]
  }

  #bytes(text: string): Uint8Array {
    const out = new Uint8Array(text.length)
    this.#tasks.cluster.bytes.writeLatin1(out, text, 0)
    return out
  }
}

function ofConfig(round: number, { id }: Life): ClientToConfig[] {
  const group = DEFAULT_GROUP
  return [
    { kind: 'status', requestId: 4 * round },
    { kind: 'getConfig', requestId: 4 * round + 1, group },
    { kind: 'getGroup', requestId: 4 * round + 2, group },
    { kind: 'admin', requestId: 4 * round + 3, adminId: `${id}-${round}`, group, to: ['r1'], handover: true },
  ]
}
