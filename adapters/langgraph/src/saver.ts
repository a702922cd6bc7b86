// The checkpointer. It writes a checkpoint in one transaction with a check of the thread's newest checkpoint. If two
// workers run the same thread, the write of the second one is rejected.
import {
  BaseCheckpointSaver,
  copyCheckpoint,
  getCheckpointId,
  maxChannelVersion,
  TASKS,
  type ChannelVersions,
  type Checkpoint,
  type CheckpointListOptions,
  type CheckpointMetadata,
  type CheckpointPendingWrite,
  type CheckpointTuple,
  type PendingWrite,
  type SerializerProtocol,
} from '@langchain/langgraph-checkpoint'
import { CoppiceError, openOrUse, type DbOptions, type DbSource } from '@coppice/vkv'
import { AdapterStore, isHashedKey, requireLibrary } from '@coppice/vkv/adapter'
import { AbortedRuns } from './aborted-runs.ts'
import { Fence } from './fence.ts'
import {
  checkpointOf,
  decode,
  encode,
  isHashedThread,
  keys,
  type AboutCheckpoint,
  type Place,
  type Stored,
} from './records.ts'
import { PendingWrites, type Guard } from './writes.ts'

type RunnableConfig = Parameters<BaseCheckpointSaver['getTuple']>[0]

type History = BaseCheckpointSaver['getDeltaChannelHistory']

/** The options of the checkpointer, in addition to those of `connect`. */
export interface CoppiceSaverOptions extends DbOptions {
  /** The prefix of the checkpointer's keys. Default `langgraph/`. */
  readonly prefix?: string | undefined
}

/** The serialized part of a checkpoint's record. */
interface CheckpointData {
  readonly checkpoint: Checkpoint
  readonly metadata: CheckpointMetadata
}

/** An id in the store, with the version of its key. */
interface StoredId {
  readonly id: string
  readonly version: number
}

/** A placeholder that is longer than the id of a checkpoint, which is a UUID. */
const LONG_ID = 'x'.repeat(128)

/** `list` loads this many checkpoints at a time. Their reads share round trips. */
const LIST_BATCH = 100

/** Stores LangGraph's checkpoints in a Coppice cluster: `graph.compile({ checkpointer: new CoppiceSaver(url) })`. */
export class CoppiceSaver extends BaseCheckpointSaver {
  readonly #store: AdapterStore
  readonly #writes: PendingWrites
  readonly #close: () => Promise<void>
  readonly #fence = new Fence()
  readonly #aborted: AbortedRuns

  /** `source` is the URL of a cluster (default: COPPICE_URL), or an open `Db`, which `end` leaves open. */
  constructor(
    source?: DbSource,
    { prefix = 'langgraph/', ...options }: CoppiceSaverOptions = {},
    serde?: SerializerProtocol,
  ) {
    super(serde)
    requireLibrary('@langchain/langgraph-checkpoint', ['1.2.0'], import.meta.url)
    const { db, close } = openOrUse(source, options)
    this.#close = close
    this.#store = new AdapterStore(db.kv, prefix)
    this.#writes = new PendingWrites(this.#store, () => this.serde)
    this.#aborted = new AbortedRuns(prefix)
  }

  async getTuple(config: RunnableConfig): Promise<CheckpointTuple | undefined> {
    const place = placeOf(config)
    return place && this.#aborted.read(config, place, () => this.#read(config, place))
  }

  async #read(config: RunnableConfig, place: Place): Promise<CheckpointTuple | undefined> {
    this.#fence.read(config, place)
    const asked = getCheckpointId(config)
    const { head, writer } = await this.#latest(place)
    this.#fence.foundWriter(config, place, writer?.version ?? 0)
    if (head !== undefined) this.#fence.foundHead(config, place, head.id)
    if (asked === '') {
      if (head === undefined) this.#fence.foundEmpty(config, place)
      return head && this.#load(place, head.id)
    }
    const found = await this.#load(place, asked)
    if (head?.id !== asked) this.#fence.allowReplay(config, place, asked)
    return found
  }

  /** A run reads the ancestors of its checkpoint here, which must not count as the start of a replay. */
  override getDeltaChannelHistory(...[options]: Parameters<History>): ReturnType<History> {
    return super.getDeltaChannelHistory({ ...options, config: { configurable: { ...options.config.configurable } } })
  }

  async *list(config: RunnableConfig, options: CheckpointListOptions = {}): AsyncGenerator<CheckpointTuple> {
    const filter = Object.entries(options.filter ?? {}).filter(([, value]) => value !== undefined)
    const matches = (metadata: CheckpointMetadata) =>
      filter.every(([name, value]) => (metadata as Record<string, unknown>)[name] === value)
    // During a replay, LangGraph uses this query to find the start of a subgraph. If the query returns nothing,
    // LangGraph runs the subgraph from the beginning.
    const subgraph = options.before !== undefined && options.limit === 1 ? placeOf(config) : undefined
    const replayed = subgraph?.ns === '' ? undefined : subgraph
    let left = options.limit ?? Infinity
    if (left <= 0) return
    const thread = placeOf(config)?.thread
    if (thread !== undefined) await this.#aborted.saved(thread)
    if (replayed !== undefined) this.#fence.read(config, replayed)
    for await (const batch of inBatches(this.#candidates(config, options.before), Math.min(left, LIST_BATCH))) {
      for (const tuple of await Promise.all(batch.map(({ id, ...place }) => this.#load(place, id, matches)))) {
        if (tuple === undefined) continue
        if (replayed !== undefined) this.#fence.allowReplay(config, replayed, getCheckpointId(tuple.config))
        yield tuple
        if (--left <= 0) return
      }
    }
    if (replayed !== undefined) this.#fence.allowReplay(config, replayed, undefined)
  }

  /** Fails with CONFLICT, and writes nothing, if another worker has continued the thread in the meantime. */
  async put(
    config: RunnableConfig,
    checkpoint: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions?: ChannelVersions,
  ): Promise<RunnableConfig> {
    const place = requirePlace(config)
    return this.#aborted.track(config, place, this.#put(config, place, checkpoint, metadata, newVersions))
  }

  async #put(
    config: RunnableConfig,
    place: Place,
    checkpoint: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions: ChannelVersions | undefined,
  ): Promise<RunnableConfig> {
    this.#fence.checkSubgraphs(config, place)
    const { id } = checkpoint
    const parent = getCheckpointId(config) || undefined
    const records = await this.#recordsOf(place, parent, copyCheckpoint(checkpoint), metadata, newVersions)
    const store = this.#store
    // Record the write before the commit, because a parallel call of the same subgraph may see the new head before the
    // reply arrives here.
    this.#fence.wrote(config, place, id)
    for (;;) {
      const { head, writer } = await this.#latest(place)
      this.#aborted.checkWrite(config, place)
      const continues = head === undefined || head.id === parent || head.id === id
      // A fork is always allowed, because it is LangGraph's explicit way to branch.
      if (!continues && metadata.source !== 'fork' && !this.#fence.mayBranch(config, place, parent, head.id)) {
        const conflict = overtaken(place, `checkpoint ${head.id}`, parent)
        this.#fence.rejected(config, place, conflict)
        throw conflict
      }
      // The newest checkpoint is the one with the highest id, as in LangGraph's own checkpointers.
      const newest = continues || id > head.id ? id : head.id
      const txn = store.kv.txn().dynamic()
      txn.check(store.key(keys.head(place)), head?.version ?? 0)
      if (metadata.source !== 'fork') this.#guardOf(config, place, writer)(txn)
      for (const [key, value] of [[keys.head(place), newest] as const, ...records])
        txn.put(store.key(key), store.wrap(key, value))
      if (!(await txn.commit()).ok) continue
      // Checkpoint ids come from clocks. If this host's clock is slow, the new checkpoint does not become the head, but
      // the run must still be able to continue from it.
      if (newest !== id) this.#fence.allowReplay(config, place, id)
      return configOf(place, id)
    }
  }

  async putWrites(config: RunnableConfig, writes: PendingWrite[], taskId: string, taskPath = ''): Promise<void> {
    const place = requirePlace(config)
    this.#fence.checkSubgraphs(config, place)
    const id = getCheckpointId(config)
    if (id === '') throw new Error('Missing "checkpoint_id" in "configurable"')
    // A delta channel is rebuilt from the writes of its ancestors, so those of a rejected run would join the thread.
    const check = async (): Promise<Guard> => {
      const { head, writer } = await this.#latest(place)
      this.#aborted.checkWrite(config, place)
      if (head !== undefined && this.#fence.isOvertaken(config, place, head.id))
        throw overtaken(place, `checkpoint ${head.id}`, id)
      return this.#guardOf(config, place, writer)
    }
    await this.#aborted.track(
      config,
      place,
      this.#writes.put(place, id, { task: taskId, path: taskPath, writes }, check),
    )
  }

  async deleteThread(threadId: string): Promise<void> {
    await this.#aborted.saved(threadId)
    await this.#store.clear(keys.thread(threadId))
  }

  /** Closes the connection if the checkpointer opened it. */
  end(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end()
  }

  /** The ids of the newest checkpoint of the namespace, and of the run that has last written to the thread. */
  async #latest(place: Place): Promise<{ readonly head: StoredId | undefined; readonly writer: StoredId | undefined }> {
    const store = this.#store
    const names = [keys.head(place), keys.writer(place.thread)].map((key) => store.key(key))
    const [head, writer] = (await store.kv.getEntries(names)).map(
      (entry, i) =>
        entry && { id: new TextDecoder().decode(store.unwrap(names[i]!, entry.value).value), version: entry.version },
    )
    return { head, writer }
  }

  /** Makes the caller's run the thread's writer. The guard throws if another run has written since this one's read. */
  #guardOf(config: RunnableConfig, place: Place, writer: StoredId | undefined): Guard {
    const run = this.#fence.writerOf(config, place)
    if (run === undefined) return () => undefined
    const name = keys.writer(place.thread)
    const [key, value] = [this.#store.key(name), this.#store.wrap(name, run.id)]
    return (txn) => {
      // Comparing the value lets the parallel tasks of one run write without retries.
      if (writer?.id === run.id) txn.if(key, { value })
      else if (writer === undefined || writer.version === run.version) txn.check(key, writer?.version ?? 0)
      else throw overtaken(place, 'to the thread', getCheckpointId(config) || undefined)
      txn.put(key, value)
    }
  }

  async #record(key: string): Promise<Stored<AboutCheckpoint> | undefined> {
    const bytes = await this.#store.get(key)
    return bytes && decode(bytes)
  }

  /** The keys and values of a checkpoint. A channel that has not changed refers to the value that the parent uses. */
  async #recordsOf(
    place: Place,
    parent: string | undefined,
    { channel_values: values, ...checkpoint }: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions: ChannelVersions | undefined,
  ): Promise<(readonly [string, Uint8Array])[]> {
    const { id } = checkpoint
    const [data, before] = await Promise.all([
      this.serde.dumpsTyped({ checkpoint, metadata }),
      parent === undefined ? undefined : this.#record(keys.checkpoint(place, parent)),
    ])
    const storesAll = newVersions === undefined || metadata.source === 'fork' || (parent !== undefined && !before)
    const changed = Object.keys(values).filter((channel) => storesAll || Object.hasOwn(newVersions, channel))
    const inherited = (before?.about.values ?? []).filter(
      ([channel]) => Object.hasOwn(values, channel) && !changed.includes(channel),
    )
    const thread = isHashedThread(place.thread) ? place.thread : undefined
    const about: AboutCheckpoint = {
      thread,
      parent,
      values: [...inherited, ...changed.map((name) => [name, id] as const)],
    }
    const channels = changed.map(async (channel) => {
      const [type, value] = await this.serde.dumpsTyped(values[channel])
      return [keys.value(place, id, channel), encode({ about: null, type, data: value })] as const
    })
    const own = [keys.checkpoint(place, id), encode({ about, type: data[0], data: data[1] })] as const
    return [own, ...(await Promise.all(channels))]
  }

  /** The checkpoints that `list` may return, newest first. */
  async *#candidates(config: RunnableConfig, before: RunnableConfig | undefined) {
    const { thread_id: thread, checkpoint_ns: ns } = (config.configurable ?? {}) as Configurable
    const id = getCheckpointId(config)
    const end = before === undefined ? '' : getCheckpointId(before)
    const prefix = thread === undefined ? '' : keys.checkpoints(thread, ns)
    // The keys of one namespace are sorted by id, unless they are so long that they are hashed.
    const isSorted = thread !== undefined && ns !== undefined && !isHashedKey(this.#store.key(prefix + LONG_ID))
    const unsorted: (Place & { readonly id: string })[] = []
    for await (const key of this.#store.keys(prefix, { reverse: true })) {
      const found = checkpointOf(key)
      if (found === undefined || (ns !== undefined && found.ns !== ns)) continue
      if ((id !== '' && found.id !== id) || (end !== '' && found.id >= end)) continue
      const itsThread = found.thread ?? thread ?? (await this.#record(key))?.about.thread
      if (itsThread === undefined) continue
      if (isSorted) yield { ...found, thread: itsThread }
      else unsorted.push({ ...found, thread: itsThread })
    }
    yield* unsorted.sort((a, b) => (a.id < b.id ? 1 : -1))
  }

  async #load(
    place: Place,
    id: string,
    matches?: (metadata: CheckpointMetadata) => boolean,
  ): Promise<CheckpointTuple | undefined> {
    const found = await this.#record(keys.checkpoint(place, id))
    if (found === undefined) return undefined
    const { checkpoint, metadata } = (await this.#deserialize(found)) as CheckpointData
    if (matches?.(metadata) === false) return undefined
    const { parent, values } = found.about
    const [channels, pendingWrites, parentWrites] = await Promise.all([
      this.#store.getMany(values.map(([channel, at]) => keys.value(place, at, channel))),
      this.#writes.of(place, id),
      checkpoint.v < 4 && parent !== undefined ? this.#writes.of(place, parent) : undefined,
    ])
    const loaded = channels.map(async (bytes, i) => [values[i]![0], bytes && (await this.#deserialize(decode(bytes)))])
    checkpoint.channel_values = Object.fromEntries(await Promise.all(loaded)) as Checkpoint['channel_values']
    if (parentWrites !== undefined) this.#addSends(checkpoint, parentWrites)
    return {
      config: configOf(place, id),
      checkpoint,
      metadata,
      pendingWrites,
      ...(parent === undefined ? {} : { parentConfig: configOf(place, parent) }),
    }
  }

  /** Before format 4, the `Send`s of a step were writes of the parent checkpoint. They now belong in a channel. */
  #addSends(checkpoint: Checkpoint, writes: readonly CheckpointPendingWrite[]): void {
    const versions = Object.values(checkpoint.channel_versions)
    checkpoint.channel_values[TASKS] = writes.filter(([, channel]) => channel === TASKS).map(([, , value]) => value)
    checkpoint.channel_versions[TASKS] =
      versions.length > 0 ? maxChannelVersion(...versions) : this.getNextVersion(undefined)
  }

  #deserialize({ type, data }: Stored<unknown>): Promise<unknown> {
    return this.serde.loadsTyped(type, data) as Promise<unknown>
  }
}

async function* inBatches<T>(items: AsyncIterable<T>, size: number): AsyncGenerator<T[]> {
  let batch: T[] = []
  for await (const item of items) {
    if (batch.push(item) < size) continue
    yield batch
    batch = []
  }
  yield batch
}

interface Configurable {
  readonly thread_id?: string
  readonly checkpoint_ns?: string
}

function placeOf(config: RunnableConfig): Place | undefined {
  const { thread_id: thread, checkpoint_ns: ns = '' } = (config.configurable ?? {}) as Configurable
  return thread === undefined ? undefined : { thread, ns }
}

function requirePlace(config: RunnableConfig): Place {
  const place = placeOf(config)
  if (place !== undefined) return place
  throw new Error('Missing "thread_id" in "configurable": graph.invoke(input, { configurable: { thread_id: "…" } })')
}

function configOf({ thread, ns }: Place, id: string): RunnableConfig {
  return { configurable: { thread_id: thread, checkpoint_ns: ns, checkpoint_id: id } }
}

function overtaken({ thread }: Place, written: string, parent: string | undefined): CoppiceError {
  const start = parent === undefined ? 'found the thread empty' : `is at checkpoint ${parent}`
  const message =
    `thread ${JSON.stringify(thread)}: this run ${start}, but another run has written ${written}. ` +
    `This run's checkpoint was not saved. Run the graph again from the thread's current state.`
  return new CoppiceError(message, { code: 'CONFLICT', outcome: 'not-applied' })
}
