// Computes the changes that watchers should have received. To do so, it applies the committed log to a fresh state
// machine that never stops, restarts or receives a snapshot.
import type { BytesPort, Index, LineageEntry, Millis, Writer } from '@coppice/protocol'
import { formatMeta, ReplicaLoader } from '@coppice/replica'
import type { Asker, ChangeSink, StateCapture, StateHashing, StateLoader, StateMachine } from '@coppice/replica'
import { KvMachine } from '@coppice/vkv/core'
import { versionBelow, VERSIONS } from '../hosts/operation-count.ts'

export interface TrueChange {
  readonly index: Index
  readonly stream: number
  /** The change's topic, as a string with one character per byte. */
  readonly topic: string
  /** The kind and the payload of the change. */
  readonly what: string
}

export function changesOf(
  records: readonly Uint8Array[],
  lineage: readonly LineageEntry[],
  bytes: BytesPort,
): readonly TrueChange[] {
  const machine = new ListeningMachine(bytes)
  replay(records, lineage, machine, bytes)
  return machine.changes
}

/** Applies the log to a state machine that never stops, restarts or receives a snapshot. */
export function replay(
  records: readonly Uint8Array[],
  lineage: readonly LineageEntry[],
  machine: StateMachine,
  bytes: BytesPort,
): void {
  const options = {
    id: 'truth',
    address: '',
    configServers: [],
    pid: 0,
    startedAt: 0,
    version: 'sim',
    seed: 0,
    snapshotEveryBytes: Infinity,
    minLogBytesKept: Infinity,
  }
  const meta = { ...formatMeta({ id: 'truth', group: 'main', storeId: 'truth' }), lineage }
  const loader = new ReplicaLoader(options, meta, machine, bytes)
  for (const record of records) loader.addRecord(record)
}

/** The key-value state machine, recording the changes that it emits for watchers. */
class ListeningMachine implements StateMachine {
  readonly changes: TrueChange[] = []
  readonly #machine: KvMachine
  readonly #bytes: BytesPort
  #index: Index = 0
  readonly #sink: ChangeSink = {
    change: (stream, kind, topic, topicStart, topicEnd, payload, payloadStart, payloadEnd) => {
      this.changes.push({
        index: this.#index,
        stream,
        topic: this.#bytes.latin1(topic, topicStart, topicEnd),
        what: `${kind}:${this.#bytes.latin1(payload, payloadStart, payloadEnd)}`,
      })
    },
  }

  constructor(bytes: BytesPort) {
    this.#machine = new KvMachine(bytes, [], 0)
    this.#bytes = bytes
  }

  digest = VERSIONS[0]!
  readonly versions = VERSIONS
  use(version: string): void {
    this.digest = version
    this.#machine.use(versionBelow(version))
  }
  get dueAt(): Millis {
    return this.#machine.dueAt
  }
  validateOperation(buffer: Uint8Array, start: number, end: number): string | undefined {
    return this.#machine.validateOperation(buffer, start, end)
  }
  validateQuery(buffer: Uint8Array, start: number, end: number): string | undefined {
    return this.#machine.validateQuery(buffer, start, end)
  }
  apply(
    index: Index,
    elapsedMs: Millis,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    _changes: ChangeSink,
    asker?: Asker,
  ): void {
    this.#index = index
    this.#machine.apply(index, elapsedMs, buffer, start, end, out, this.#sink, asker)
  }
  tick(...[index, elapsedMs, , stalledAt, short]: Parameters<KvMachine['tick']>): void {
    this.#index = index
    this.#machine.tick(index, elapsedMs, this.#sink, stalledAt, short)
  }
  read(buffer: Uint8Array, start: number, end: number, out: Writer): Index {
    return this.#machine.read(buffer, start, end, out)
  }
  getState(): StateCapture {
    return this.#machine.getState()
  }
  setState(): StateLoader {
    return this.#machine.setState()
  }
  hash(): string {
    return this.#machine.hash()
  }
  hashing(): StateHashing {
    return this.#machine.hashing()
  }
}
