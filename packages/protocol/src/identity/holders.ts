// For each other server, the one process with which this server exchanges messages (PROTOCOL M1).
import type { ServerStore } from '../contracts/core.ts'
import type { Millis, NodeId, StoreId } from '../cluster/ids.ts'
import { compareResidences, displaces } from './messages.ts'
import type { Residence, Residences, ServerProcess } from './messages.ts'

/** After a linked process is displaced, its store has no link for this long, in ms, so that its read lease ends. */
const VACANT_MS = 3_000
/** A copy is reported for this long after it was last seen, in ms. */
const REPORTED_MS = 15 * 60_000
/** Bounds the recorded moves and the reported copies. */
const MAX_RECORDS = 256

/** Two processes that have run with the same data directory, one of them with a copy. */
export interface CopiedStore {
  /** The id of the server. */
  readonly id: string
  /** The address of the process that takes part. */
  readonly address: string
  /** The address of the process that was refused. */
  readonly refusedAddress: string
}

export interface HoldersHost {
  now(): Millis
  /** The store's address in the register of `main`. Only config servers know it. */
  registeredAt(server: ServerStore): string | undefined
  /** Closes the links to this server, or to all servers. */
  unlink(id?: NodeId): void
  onCopy(copy: CopiedStore): void
}

export class Holders {
  moved: Residences['others']
  readonly #host: HoldersHost
  readonly #onRecorded: () => void
  readonly #linked = new Map<StoreId, { readonly process: ServerProcess; readonly at: Millis; links: number }>()
  readonly #vacantUntil = new Map<StoreId, Millis>()
  #copies: { readonly copy: CopiedStore; readonly at: Millis }[] = []

  constructor(host: HoldersHost, moved: Residences['others'], onRecorded: () => void) {
    this.#onRecorded = onRecorded
    this.#host = host
    this.moved = moved
  }

  get copies(): CopiedStore[] {
    return this.#copies.flatMap(({ copy, at }) => (this.#host.now() - at < REPORTED_MS ? [copy] : []))
  }

  get linked(): ServerProcess[] {
    return [...this.#linked.values()].map(({ process }) => process)
  }

  dismissCopies(): void {
    this.#copies = []
  }

  noteCopy({ id, address: refusedAddress }: ServerProcess, address: string): void {
    const copy = { id, address, refusedAddress }
    const isSame = (other: CopiedStore): boolean => other.id === id && other.refusedAddress === refusedAddress
    if (!this.copies.some(isSame)) this.#host.onCopy(copy)
    const others = this.#copies.filter((each) => !isSame(each.copy))
    this.#copies = [...others, { copy, at: this.#host.now() }].slice(-MAX_RECORDS)
  }

  residenceOf(server: ServerStore): Residence | undefined {
    const moved = this.moved.find(({ storeId }) => storeId === server.storeId)
    const address = moved?.address ?? this.#host.registeredAt(server)
    return address === undefined ? undefined : { address, moves: moved?.moves ?? 0 }
  }

  /** Another process with the same store that has a link to this server. */
  rivalOf({ storeId, incarnation }: ServerProcess): ServerProcess | undefined {
    const linked = this.#linked.get(storeId)
    if (linked === undefined || linked.process.incarnation === incarnation) return undefined
    const { process, at } = linked
    return { ...process, uptimeMs: process.uptimeMs + this.#host.now() - at }
  }

  /** Returns why `process` may not have a link now. If it displaces a linked process, that one loses its links. */
  refusalOf(process: ServerProcess): string | undefined {
    const { id, storeId, address } = process
    const residence = this.residenceOf(process)
    if (residence !== undefined && isElsewhere(residence, process))
      return `the data directory of ${id} was last used at ${residence.address}, not at ${address}`
    const owner = this.#ownerOfId(process)
    if (owner !== undefined) return `${id} is registered with a different data directory, and runs at ${owner.address}`
    const rival = this.rivalOf(process)
    if (rival !== undefined) {
      if (!displaces(process, rival)) return `${id} already runs at ${rival.address} with the same data directory`
      // The displaced process could otherwise be the first to return, again and again.
      this.#recordMove(process)
      this.#vacantUntil.set(storeId, this.#host.now() + VACANT_MS)
      this.#host.unlink(id)
    }
    if (this.#host.now() < (this.#vacantUntil.get(storeId) ?? -Infinity))
      return `another process of ${id} may still hold a read lease`
    this.#vacantUntil.delete(storeId)
    return undefined
  }

  /** The linked process with this id, if the register names its store instead. A new link would replace its link. */
  #ownerOfId({ id, storeId }: ServerProcess): ServerProcess | undefined {
    for (const { process } of this.#linked.values())
      if (process.id === id && process.storeId !== storeId && this.#host.registeredAt(process) !== undefined)
        return process
    return undefined
  }

  onLinked(process: ServerProcess): void {
    const linked = this.#linked.get(process.storeId)
    if (linked?.process.incarnation === process.incarnation) linked.links++
    else this.#linked.set(process.storeId, { process, at: this.#host.now(), links: 1 })
    this.#recordMove(process)
  }

  #recordMove({ id, storeId, address, moves }: ServerProcess): void {
    const known = this.residenceOf({ id, storeId })
    if (moves === 0 || (known?.address === address && known.moves >= moves)) return
    const others = this.moved.filter((each) => each.id !== id)
    this.moved = [...others, { id, storeId, address, moves }].slice(-MAX_RECORDS)
    this.#onRecorded()
  }

  onUnlinked({ storeId, incarnation }: ServerProcess): void {
    const linked = this.#linked.get(storeId)
    if (linked?.process.incarnation === incarnation && --linked.links === 0) this.#linked.delete(storeId)
  }
}

/** Whether a store whose residence is `known` must be admitted before it may run at `claimed`. */
export function isElsewhere(known: Residence, claimed: Residence): boolean {
  return known.address !== claimed.address && compareResidences(claimed, known) <= 0
}
