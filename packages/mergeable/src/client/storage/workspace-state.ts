// The durable state of a workspace: its copies, the transactions that wait for the store, and the request in flight.
// All changes made in one turn of the event loop are saved atomically.
import type { Json } from '../../elements/element.ts'
import type { MergeType, Stamps } from '../../merge-type.ts'
import type { Migrate, Schema } from '../../migration/migration.ts'
import type { MergeEdit, SenderMark } from '../../operation.ts'
import { migratedType, unionOf } from '../../structure/evolve.ts'
import { closed, codeOf, CopiesError } from '../copies-error.ts'
import { type CopyEntry, type CopyKind, schemaOf, storedTypeOf } from '../copy/copy-entry.ts'
import { COPY_PREFIX, CopyFile, type CopyRecord } from './copy-record.ts'
import { type CopyState, missing } from '../copy/copy-state.ts'
import type { Call } from '../store/call.ts'
import type { CopyPorts, CopyStorage } from '../ports.ts'
import { carriedState } from '../copy/retype.ts'
import { Saver } from './saver.ts'

/**
 * A transaction that was made offline and waits for the store. In each of its copies, one step of the edit chain
 * carries the transaction's id.
 */
export interface PendingTxn {
  readonly id: string
  readonly note: Json
  readonly keys: readonly string[]
}

/** A request without an answer, exactly as it was sent. */
export interface Request {
  /** The idempotency key. */
  readonly id: string
  /** The time of the first attempt, by this host's wall clock. */
  readonly sentAtMs: number
  readonly edits: readonly MergeEdit[]
  /** The sender of each edit. 0.11.0 writes none, and would refuse one within an edit. */
  readonly senders?: readonly SenderMark[] | undefined
  readonly txn?: string | undefined
}

interface WorkspaceRecord {
  readonly txns: readonly PendingTxn[]
  readonly request?: Request | undefined
}

/** The type and options with which the application opens a copy. */
export interface Opening extends Schema {
  readonly accept: string | undefined
  readonly migrate: Migrate | undefined
}

/**
 * The name of the workspace's own record in the storage. It is unchanged from 0.2.0 and earlier, where a workspace was
 * called a shelf.
 */
const WORKSPACE = 'shelf'
/**
 * The name of the record that lists the keys of copies with unsent edits, or with superseded edits that no sync has
 * reported.
 */
const UNSENT = 'unsent'

export class WorkspaceState {
  /** The custom types that the application has declared. */
  readonly own: readonly MergeType[]
  readonly stamps: Stamps
  readonly #storage: CopyStorage
  readonly #saver: Saver
  readonly #ports: CopyPorts
  readonly #entries = new Map<string, Promise<CopyEntry | undefined>>()
  readonly #files = new Map<string, CopyFile>()
  readonly #observers = new Map<CopyEntry, Set<() => void>>()
  #unsent = new Set<string>()
  #record: WorkspaceRecord = { txns: [] }
  #isClosed = false

  private constructor(ports: CopyPorts, own: readonly MergeType[], stamps: Stamps) {
    this.own = own
    this.stamps = stamps
    this.#storage = ports.storage
    this.#saver = new Saver(ports)
    this.#ports = ports
  }

  static async open(ports: CopyPorts, own: readonly MergeType[], stamps: Stamps): Promise<WorkspaceState> {
    const { storage } = ports
    const state = new WorkspaceState(ports, own, stamps)
    const text = await storage.read(WORKSPACE)
    if (text !== undefined) state.#record = JSON.parse(text) as WorkspaceRecord
    state.#unsent = await readUnsent(storage)
    return state
  }

  get txns(): readonly PendingTxn[] {
    return this.#record.txns
  }

  get request(): Request | undefined {
    return this.#record.request
  }

  get unsent(): readonly string[] {
    return [...this.#unsent]
  }

  change(record: Partial<WorkspaceRecord>): void {
    if (this.#isClosed) throw closed()
    this.#record = { ...this.#record, ...record }
    this.#saver.changed(WORKSPACE, (records) => records.set(WORKSPACE, JSON.stringify(this.#record)))
  }

  newSender(): SenderMark {
    return { id: this.#ports.randomId(), merges: 0 }
  }

  /** Replaces the state of a copy, and saves it. */
  set(entry: CopyEntry, state: CopyState): void {
    if (this.#isClosed) throw closed()
    const { key } = entry.kind
    entry.state = state
    this.#markUnsent(key, isUnsent(state))
    this.#saver.changed(COPY_PREFIX + key, (records) => this.#fileOf(key).encode(entry, records))
    this.#observers.get(entry)?.forEach((observer) => observer())
  }

  /**
   * Calls `observer` synchronously after every change of a copy's state or type, and returns a function that ends the
   * calls. The observer must neither throw nor change a copy, because other copies may be in the middle of the same
   * atomic change.
   */
  observe(entry: CopyEntry, observer: () => void): () => void {
    const observers = this.#observers.get(entry) ?? new Set()
    this.#observers.set(entry, observers.add(observer))
    return () => void observers.delete(observer)
  }

  /** Converts a copy to another type. If the application's migration throws, nothing has changed. */
  retype(entry: CopyEntry, to: Schema, migrate?: Migrate): void {
    const from = schemaOf(entry)
    const isSame = from.type.name === to.type.name && from.typeVersion === to.typeVersion
    if (this.#isClosed) throw closed()
    const state = isSame ? undefined : carriedState(from, to, migrate, entry.state, this.stamps)
    entry.type = to.type
    entry.kind = { ...entry.kind, type: to.type.name, typeVersion: to.typeVersion }
    if (state !== undefined) this.set(entry, state)
  }

  /**
   * Returns the copy of a key, and creates an empty copy if there is none. Throws TYPE_MISMATCH if the copy is stored
   * with an incompatible type.
   */
  async openCopy(key: string, opening: Opening): Promise<CopyEntry> {
    const { type, typeVersion, accept, migrate } = opening
    const entry = (await this.#load(key, opening))!
    const { kind } = entry
    const union =
      kind.typeVersion === typeVersion ? unionOf(entry.type, type, entry.isOpen ? 'both' : 'wanted') : undefined
    if (union !== undefined) this.retype(entry, { type: union, typeVersion })
    else if (kind.typeVersion < typeVersion && migrate !== undefined && !entry.isOpen)
      this.retype(entry, { type: migratedType(entry.type, type), typeVersion }, migrate)
    else throw mismatch(kind, opening)
    entry.kind = { ...entry.kind, accept: accept ?? kind.accept }
    entry.migrate = migrate ?? entry.migrate
    entry.isOpen = true
    return entry
  }

  /** Returns a stored copy whether or not it is open, or undefined if there is none. */
  async find(key: string, call: Call): Promise<CopyEntry | undefined> {
    const entry = await call.within('loading a copy', this.#load(key, undefined))
    if (entry === undefined) this.#markUnsent(key, false)
    return entry
  }

  /**
   * Returns the copies of `keys` that are part of the transaction `txn` or, without `txn`, part of the request in
   * flight. A corrupt copy that the user has removed is left out.
   */
  async partsOf(keys: readonly string[], call: Call, txn?: string): Promise<readonly CopyEntry[]> {
    const found = await Promise.all(keys.map((key) => this.find(key, call)))
    const isPart = ({ state: { sent, links } }: CopyEntry): boolean =>
      txn === undefined ? sent !== undefined : links.some((link) => link.txn === txn)
    return found.filter((entry): entry is CopyEntry => entry !== undefined && isPart(entry))
  }

  async saved(): Promise<void> {
    await this.#saver.saved()
  }

  /** Saves all changes and releases the storage. Nothing is written afterwards. */
  async close(): Promise<void> {
    this.#isClosed = true
    try {
      await this.#saver.saved()
    } finally {
      await this.#storage.close()
    }
  }

  #markUnsent(key: string, isListed: boolean): void {
    if (this.#isClosed || this.#unsent.has(key) === isListed) return
    this.#unsent[isListed ? 'add' : 'delete'](key)
    this.#saver.changed(UNSENT, (records) => records.set(UNSENT, JSON.stringify(this.unsent)))
  }

  #fileOf(key: string): CopyFile {
    let file = this.#files.get(key)
    if (file === undefined) this.#files.set(key, (file = new CopyFile(key)))
    return file
  }

  /** Loads a copy from the storage. If none is stored, a new copy is created only when `opening` is given. */
  async #load(key: string, opening: Opening | undefined): Promise<CopyEntry | undefined> {
    let entry = this.#entries.get(key)
    // An earlier lookup without `opening` may have found no copy. Discard that cached result, so that the copy is
    // created now.
    while (entry !== undefined && opening !== undefined && (await entry) === undefined) {
      if (this.#entries.get(key) === entry) this.#entries.delete(key)
      entry = this.#entries.get(key)
    }
    if (entry === undefined) {
      entry = this.#read(key, opening)
      this.#entries.set(key, entry)
      entry.catch(() => this.#entries.delete(key))
    }
    return entry
  }

  async #read(key: string, opening: Opening | undefined): Promise<CopyEntry | undefined> {
    const text = await this.#storage.read(COPY_PREFIX + key)
    if (text === undefined) {
      if (opening === undefined) return undefined
      const { type, typeVersion } = opening
      return {
        kind: { key, type: type.name, typeVersion },
        type,
        state: { base: missing(type), links: [] },
        sender: this.newSender(),
        loadedLinks: 0,
        isOpen: false,
      }
    }
    const record = JSON.parse(text) as CopyRecord
    const type = storedTypeOf(record.type, opening?.type, this.own)
    const state = await this.#fileOf(key).decode(type, record, this.#storage)
    // If the workspace's own record was corrupt and was removed, the list of pending transactions is lost. The edits of
    // those transactions then merge like ordinary edits.
    const known = new Set(this.txns.map(({ id }) => id))
    const links = state.links.map((link) =>
      link.txn === undefined || known.has(link.txn)
        ? { ...link, isLoaded: true }
        : { ...link, isLoaded: true, txn: undefined, isRead: undefined, isStale: undefined },
    )
    this.#markUnsent(key, isUnsent(state))
    const kind = { key, type: record.type, typeVersion: record.typeVersion, accept: record.accept }
    const sender = record.sender ?? this.newSender()
    return { kind, type, state: { ...state, links }, sender, loadedLinks: links.length, isOpen: false }
  }
}

function isUnsent({ links, superseded }: CopyRecord | CopyState): boolean {
  return links.length > 0 || superseded !== undefined
}

/**
 * Reads the keys of the copies that have unsent edits. If the stored list is missing or corrupt, it is rebuilt from the
 * copies.
 */
async function readUnsent(storage: CopyStorage): Promise<Set<string>> {
  const listed = await storage.read(UNSENT).catch((error: unknown) => {
    if (codeOf(error) !== 'DAMAGED') throw error
    return undefined
  })
  if (listed !== undefined) return new Set(JSON.parse(listed) as string[])
  const keys = new Set<string>()
  for await (const text of storage.scan?.(COPY_PREFIX) ?? []) {
    const record = JSON.parse(text) as CopyRecord
    if (isUnsent(record)) keys.add(record.key)
  }
  return keys
}

function mismatch({ key, type, typeVersion }: CopyKind, wanted: Schema): CopiesError {
  const advice =
    wanted.typeVersion < typeVersion
      ? 'a newer version of the application has migrated it'
      : 'to change anything but the fields of a record, open it first with a higher typeVersion and a migrate function'
  return new CopiesError(
    'TYPE_MISMATCH',
    `the copy of ${key} is kept as ${type}, version ${typeVersion}, not as ${wanted.type.name}, version ${wanted.typeVersion}; ${advice}`,
  )
}
