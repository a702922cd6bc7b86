// Runs a server's `StoreGuard` (PROTOCOL M1, M2) on real links, timers and files. An inquiry travels in the handshake of
// a probe.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { bodyOf, inquirySchema, residencesSchema, StoreGuard, testimonySchema } from '@coppice/protocol'
import { withConfirmed } from '@coppice/protocol/internal/helpers'
import type { GuardHost, Inquiry, InquiryAnswer, NodeId, Residences } from '@coppice/protocol'
import type { CopiedStore, ServerAddress, ServerProcess } from '@coppice/protocol'
import type { Channel, Dial } from '../link/channel.ts'
import type { Hello, Refusal } from '../link/hello.ts'
import { Link } from '../link/link.ts'
import type { Logger } from '../../process/logger.ts'
import { StartupError } from '../../process/startup-error.ts'
import { monotonicMs, setTimeout } from '../../process/time/timers.ts'
import { replaceSecret } from '../tls/secret-file.ts'

/** The file's name in a server's data directory. */
const FILE = 'residence.json'
/** A move that has not been admitted after this many ms is explained in the log. */
const SLOW_MOVE_MS = 10_000

/** The ports that a server gives to the guard of its data directory. */
export interface GuardOptions extends Pick<GuardHost, 'facts'>, Partial<Pick<GuardHost, 'registeredAt' | 'onMoved'>> {
  readonly dataDir: string
  readonly halt: (reason: string | StartupError) => void
}

interface Wire extends Pick<GuardHost, 'unlink'> {
  readonly dial: Dial
  readonly logger: Logger
  hello(): Hello
}

export class WireGuard {
  readonly #options: GuardOptions
  readonly #wire: Wire
  readonly #probes = new Set<Link>()
  /** The addresses whose refusal of an inquiry has been logged. */
  readonly #refusedAt = new Set<string>()
  #guard: StoreGuard | undefined
  #residences: Residences | undefined

  constructor(options: GuardOptions, wire: Wire) {
    this.#options = options
    this.#wire = wire
  }

  /** Called before the server uses any stored address. Throws a StartupError if the guard's file is damaged. */
  load(): void {
    this.#residences = this.#read()
  }

  /** Called once the server knows its address. */
  start(): void {
    const { id, storeId, incarnation, address = '' } = this.#wire.hello()
    const guard = new StoreGuard(this.#ports(id, address), { id, storeId, incarnation, address }, this.#residences)
    this.#guard = guard
    const explain = (): void => {
      if (this.movingFrom === undefined) return
      this.#wire.logger.warn(
        `this data directory was last used at ${this.movingFrom}. The server takes part once a majority of the ` +
          'config servers confirms that it no longer runs there. If all config servers have moved, give it their new addresses',
      )
    }
    if (guard.isWaiting) setTimeout(explain, SLOW_MOVE_MS).unref()
  }

  stop(): void {
    this.#guard?.stop()
    this.#guard = undefined
    for (const probe of this.#probes) probe.close('the server is stopping')
  }

  get isWaiting(): boolean {
    return this.#guard?.isWaiting ?? true
  }

  get movingFrom(): string | undefined {
    return this.#guard?.movingFrom
  }

  /** M4: the given config servers that have agreed with the store. */
  get confirmed(): readonly ServerAddress[] | undefined {
    return this.#residences?.confirmed
  }

  confirm(stored: readonly ServerAddress[], given: readonly ServerAddress[]): void {
    this.#guard?.confirm(stored, given)
  }

  get copies(): readonly CopiedStore[] {
    return this.#guard?.holders.copies ?? []
  }

  dismissCopies(): void {
    this.#guard?.holders.dismissCopies()
  }

  /** The guard's fields of a handshake. `inquiry` must come from a server of this cluster. */
  helloFields(inquiry: string | undefined): Pick<Hello, 'moves' | 'uptimeMs' | 'testimony'> {
    if (this.#guard === undefined) return { moves: 0, uptimeMs: 0 }
    const { moves, uptimeMs } = this.#guard.process
    const asked = inquiry === undefined ? undefined : bodyOf(inquirySchema, { body: inquiry })
    return { moves, uptimeMs, testimony: asked && JSON.stringify(this.#guard.testify(asked)) }
  }

  /** Judges the handshake of another server. */
  refuse(theirs: Hello, isDialed: boolean): Refusal | undefined {
    if (this.isWaiting) {
      this.#guard?.onCalled(processOf(theirs))
      return { code: 'NOT_JOINED', reason: 'the server has not been admitted at its address yet' }
    }
    const reason = this.#guard!.holders.refusalOf(processOf(theirs))
    return reason === undefined ? undefined : { code: isDialed ? 'WRONG_SERVER' : 'STORE_IN_USE', reason }
  }

  onRefused(by: ServerAddress, { code }: Refusal): void {
    if (code === 'STORE_IN_USE') this.#guard?.inquire(by)
  }

  onLinked(theirs: Hello): void {
    this.#guard?.onLinked(processOf(theirs), theirs.role === 'config')
  }

  onUnlinked(theirs: Hello): void {
    this.#guard?.holders.onUnlinked(processOf(theirs))
  }

  #ports(id: NodeId, address: string): GuardHost {
    const { facts, registeredAt = () => undefined, onMoved, dataDir, halt } = this.#options
    const { logger, unlink } = this.#wire
    return {
      now: monotonicMs,
      after: (ms, run) => void setTimeout(run, ms).unref(),
      facts,
      registeredAt,
      unlink,
      inquire: (server, inquiry, done) => this.#inquire(server, inquiry, done),
      store: (residences) => this.#write(residences),
      onCopy: (copy) => logger.event('copyRefused', { ...copy }),
      onMoved: (from) => {
        logger.event('moved', { from, address })
        onMoved?.(from)
      },
      yieldTo: (other) => halt(new StartupError('STORE_IN_USE', copyMessage(id, dataDir, address, other))),
      restart: (other) =>
        halt(
          `a copy of ${dataDir} took the place of this server at ${other}, and has stopped. Start this server again`,
        ),
    }
  }

  #inquire({ id, address }: ServerAddress, inquiry: Inquiry, done: (answer?: InquiryAnswer) => void): void {
    const { dial, logger } = this.#wire
    let channel: Channel
    try {
      channel = dial(address)
    } catch {
      // No server can answer at an invalid address.
      return void setTimeout(done, 0)
    }
    const probe = new Link(channel, true, {
      hello: () => ({ ...this.#wire.hello(), role: 'client', probe: true, inquiry: JSON.stringify(inquiry) }),
      refuse: () => undefined,
      onOpen: (link) => link.close('the inquiry was answered'),
      onMessage: () => undefined,
      onClose: ({ theirs }, reason, refusal) => {
        this.#probes.delete(probe)
        // A waiting server opens no other link, so only this refusal can reveal that it is in the wrong cluster.
        if (refusal !== undefined && id !== inquiry.from.id && !this.#refusedAt.has(address)) {
          this.#refusedAt.add(address)
          logger.event('linkRefused', { peer: id, address, reason, code: refusal.code })
        }
        // Another replica may have been given the former address, and knows nothing about this store.
        if (theirs === undefined || (theirs.role !== 'config' && theirs.id !== id)) return done()
        // A server that is starting or stopping gives no testimony.
        const testimony = bodyOf(testimonySchema, { body: theirs.testimony ?? '' })
        done(testimony && { from: processOf(theirs), testimony })
      },
    })
    this.#probes.add(probe)
  }

  #read(): Residences | undefined {
    const path = join(this.#options.dataDir, FILE)
    if (!existsSync(path)) return undefined
    const stored = bodyOf(residencesSchema, { body: readFileSync(path, 'utf8') })
    if (stored !== undefined) return stored
    throw new StartupError('STORE_UNUSABLE', `${path} is damaged. It holds no user data: rename it`)
  }

  /** A full disk must not keep a server from starting. The other servers record the same moves. */
  #write(residences: Residences): void {
    this.#residences = residences
    try {
      replaceSecret(join(this.#options.dataDir, FILE), `${JSON.stringify(residences)}\n`)
    } catch (error) {
      this.#wire.logger.warn(`cannot store ${FILE}: ${(error as Error).message}`)
    }
  }
}

/**
 * M4: records in the data directory of a stopped server that these config servers came from the cluster itself. They then
 * count as outdated, and not as new, if they differ from the store. The server reports a file that is damaged.
 */
export function confirmConfigServers(dataDir: string, entries: readonly ServerAddress[]): void {
  const path = join(dataDir, FILE)
  const stored = existsSync(path) ? bodyOf(residencesSchema, { body: readFileSync(path, 'utf8') }) : undefined
  if (stored === undefined) return
  const confirmed = withConfirmed(stored.confirmed, entries)
  if (confirmed.length > (stored.confirmed?.length ?? 0))
    replaceSecret(path, `${JSON.stringify({ ...stored, confirmed })}\n`)
}

function processOf({ id, storeId, incarnation, address = '', moves = 0, uptimeMs = 0 }: Hello): ServerProcess {
  return { id, storeId, incarnation, address, moves, uptimeMs }
}

function copyMessage(id: NodeId, dataDir: string, address: string, other: string): string {
  return (
    `${id} already runs at ${other} with another copy of the data directory ${dataDir}, so this server at ${address} has stopped. ` +
    'To replace the running server, stop it first, and then start this one again. ' +
    'To make a test cluster, copy all hosts, and start each copy with its own --listen and with the new addresses of all ' +
    'config servers in --peers of "coppice run" or "coppice server configsvc" (--config ID=HOST:PORT,… for "coppice server replica"), and without the backup settings of the original (see --unset)'
  )
}
