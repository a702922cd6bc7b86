// A store of mergeable values in memory, by the rules of the operation in their plainest form: what
// working copies are tested on, and what the real operation is compared with.
import {
  applyDelta,
  type MergeAnswer,
  type MergeEdit,
  MergeError,
  type MergeStore,
  parseType,
  type StoredValue,
  type StoreEvent,
  storedText,
} from '@coppice/mergeable'

const KEPT_VERSIONS = 16

/** What can go wrong with one request. `late`: it arrives when `deliver` is called. */
type Fault = 'lost' | 'answerLost' | 'late' | undefined

export class FakeStore implements MergeStore {
  index = 0
  readonly values = new Map<string, StoredValue>()
  readonly history = new Map<string, StoredValue[]>()
  /** Named rules, as a server has them: each returns a message if it refuses. */
  readonly rules = new Map<string, (view: unknown) => string | undefined>()
  /** Every request that has arrived, in order. */
  readonly requests: { readonly edits: readonly MergeEdit[]; readonly key: string | undefined }[] = []
  /** Asked for each call. */
  fault: () => Fault = () => undefined
  readonly #answered = new Map<string, { readonly edits: string; readonly answers: readonly MergeAnswer[] }>()
  #late: (() => void)[] = []
  readonly #watchers = new Set<(event: StoreEvent & { readonly key: string }) => void>()

  readonly kv: MergeStore['kv'] = {
    merge: async (edits, { idempotencyKey } = {}) => {
      const fault = this.fault()
      if (fault === 'late') this.#late.push(() => void this.#once(edits, idempotencyKey))
      if (fault === 'lost' || fault === 'late') throw unreachable()
      this.requests.push({ edits, key: idempotencyKey })
      const answers = this.#once(edits, idempotencyKey)
      if (fault === 'answerLost') throw unreachable()
      return answers
    },
    getMergeable: async (key) => {
      if (this.fault() !== undefined) throw unreachable()
      return this.values.get(key)
    },
    bytes: { watch: (key, { signal }) => this.#watch(key, signal) },
  }

  /** Forgets all idempotency keys, as after their time. */
  forget(): void {
    this.#answered.clear()
  }

  /** What was on its way for long arrives. */
  deliver(): void {
    const late = this.#late
    this.#late = []
    for (const arrive of late) arrive()
  }

  delete(key: string): void {
    this.index++
    this.values.delete(key)
    this.history.delete(key)
    this.#notify({ type: 'delete', key, version: this.index })
  }

  view(key: string): unknown {
    const stored = this.values.get(key)
    if (stored === undefined) return undefined
    const type = parseType(stored.type)
    return type.view(type.fromJson(JSON.parse(stored.value)))
  }

  #once(edits: readonly MergeEdit[], id: string | undefined): readonly MergeAnswer[] {
    const before = id === undefined ? undefined : this.#answered.get(id)
    if (before !== undefined) {
      if (before.edits === JSON.stringify(edits)) return before.answers
      throw Object.assign(new Error('its idempotency key was used for another operation'), {
        code: 'IDEMPOTENCY_CONFLICT',
        outcome: 'not-applied',
      })
    }
    const answers = this.#apply(edits)
    if (id !== undefined) this.#answered.set(id, { edits: JSON.stringify(edits), answers })
    return answers
  }

  #apply(edits: readonly MergeEdit[]): readonly MergeAnswer[] {
    const results = edits.map((edit) => this.#merge(edit))
    if (results.some((result) => !('stored' in result)))
      return results.map((result) => ('stored' in result ? { held: true } : result))
    const index = ++this.index
    return results.map((result, i) => {
      const { stored, incoming } = result as Merged
      const { key } = edits[i]!
      const current = this.values.get(key)
      if (stored === undefined || stored.value === current?.value) {
        const value = current?.value
        return { ok: true, version: current?.version ?? 0, ...(value !== undefined && value !== incoming && { value }) }
      }
      const next = { ...stored, version: index }
      this.values.set(key, next)
      this.history.set(key, [...(this.history.get(key) ?? []), next].slice(-KEPT_VERSIONS))
      this.#notify({ type: 'put', key, version: index })
      return { ok: true, version: index, ...(next.value !== incoming && { value: next.value }) }
    })
  }

  #merge({ key, type: name, typeVersion = 1, accept, lca, incoming, ifVersion }: MergeEdit): Merged | MergeAnswer {
    const type = parseType(name)
    const current = this.values.get(key)
    if (ifVersion !== undefined && ifVersion !== (current?.version ?? 0)) return { changed: current?.version ?? 0 }
    if (current !== undefined && (current.type !== name || current.typeVersion !== typeVersion))
      return { typeMismatch: { type: current.type, typeVersion: current.typeVersion } }
    const empty = storedText(type, type.empty)
    const ancestor =
      'value' in lca
        ? lca.value
        : lca.version === 0
          ? empty
          : this.history.get(key)?.find(({ version }) => version === lca.version)?.value
    if (current === undefined && !('version' in lca && lca.version === 0)) return { deleted: true }
    if (ancestor === undefined) return { needLca: true }
    const next = incoming.delta === undefined ? incoming.value! : applyDelta(ancestor, incoming.delta)
    if (next === ancestor) return { stored: current, incoming: next }
    const read = (text: string) => type.fromJson(JSON.parse(text))
    try {
      const merged = type.merge(read(ancestor), read(current?.value ?? empty), read(next))
      const refusal = accept === undefined ? undefined : this.rules.get(accept)!(type.view(merged))
      if (refusal !== undefined) return { refused: refusal }
      return { stored: { type: name, typeVersion, value: storedText(type, merged), version: 0 }, incoming: next }
    } catch (error) {
      if (!(error instanceof MergeError)) throw error
      const { code, message, path } = error
      return { conflict: { code, message, path } }
    }
  }

  #notify(event: StoreEvent & { readonly key: string }): void {
    for (const watcher of this.#watchers) watcher(event)
  }

  async *#watch(key: string, signal: Parameters<MergeStore['kv']['bytes']['watch']>[1]['signal']) {
    const events: StoreEvent[] = [{ type: 'sync' }]
    let wake: () => void = () => undefined
    const watcher = (event: StoreEvent & { readonly key: string }): void => {
      if (event.key === key) events.push(event)
      wake()
    }
    signal?.addEventListener('abort', () => wake())
    this.#watchers.add(watcher)
    try {
      while (signal?.aborted !== true) {
        const event = events.shift()
        if (event !== undefined) yield event
        else await new Promise<void>((resolve) => (wake = resolve))
      }
    } finally {
      this.#watchers.delete(watcher)
    }
  }
}

interface Merged {
  /** undefined: the key stays missing. */
  readonly stored: StoredValue | undefined
  readonly incoming: string
}

function unreachable(): Error {
  return Object.assign(new Error('no server could be reached'), { code: 'UNAVAILABLE', outcome: 'unknown' })
}
