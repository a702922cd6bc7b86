// Applies one merge operation (PROTOCOL 9). Every edit is evaluated against the state before the entry,
// and either all of them are written or none is.
import { spend, withEffort, withLegacyRules, withTextDeltas, type MergeAnswer } from '@coppice/mergeable/core'
import { encodeUtf8, type BytesPort, type Index, type Writer } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import type { KeyStore } from '../../store/key-store.ts'
import { refusesFenced } from '../../store/locks/lock-record.ts'
import { MIN_PAST_BYTES } from '../../store/merge-table.ts'
import { countWork } from '../../table/work.ts'
import type { ParsedEdit, ParsedMerge } from '../../wire/operations/merge-operations.ts'
import { type SentAnswer, writeAnswers } from '../../wire/replies/merge-reply.ts'
import { WRITE_BLOCKED } from '../../wire/replies/replies.ts'
import { judgeEdit } from './judge-edit.ts'
import { judgeLegacy } from '../replay/judge-legacy.ts'
import { type Accepted, answering, type Case, type Context, type Verdict } from './judging.ts'
import type { MergeRegistry } from './registry.ts'
import { TextCache } from './text-cache.ts'
import { Utf8Text } from './utf8-text.ts'

/**
 * The maximum work of one merge operation, in the units of work that `spend` counts. The limit is needed because other
 * requests wait while a merge runs.
 */
const MAX_STEPS = 100_000_000
/**
 * The additional work that a merge may do in vkv/7 and later, where reading a character also costs one unit of work.
 * The amount is enough to read the largest value several times.
 */
const READING_STEPS = 100_000_000
/** The work of an edit, apart from reading the stored value. A merge cannot pause, but a batch of merges can. */
const EDIT_WORK = 256
/** The value of MIN_PAST_BYTES in vkv/4. */
const FIRST_MIN_PAST_BYTES = 4_096

export class Merges {
  readonly #store: KeyStore
  readonly #context: Context
  readonly #texts: TextCache

  /** The error of a value that could not be read. It is local to this replica, and must not become an answer. */
  #unreadable: unknown

  constructor(store: KeyStore, registry: MergeRegistry, bytes: BytesPort) {
    this.#store = store
    this.#texts = new TextCache(bytes)
    this.#context = { registry, table: store.merges, bytes }
  }

  /**
   * Applies a merge, and returns whether the reply must be stored under the idempotency key. A rejection of the edits
   * is stored too. If it were not, a delayed copy of the rejected request could be applied after another request has
   * merged the same edits.
   */
  apply(
    { guards, guardsAt, edits }: ParsedMerge,
    index: Index,
    b: Uint8Array,
    out: Writer,
    changes: ChangeSink,
  ): boolean {
    const store = this.#store
    const { bytes } = this.#context
    if (refusesFenced(store.locks.table, b, guardsAt, guards, out)) return false
    const { cases, verdicts } = this.#judge(edits, index, b)
    countWork(cases.reduce((sum, at) => sum + EDIT_WORK + (at.valueIfRead?.length ?? 0), 0))
    if (!verdicts.every(isAccepted)) {
      writeAnswers(
        verdicts.map((each): MergeAnswer => (isAccepted(each) ? { held: true } : each)),
        bytes,
        out,
      )
      return true
    }
    const eachWritten = (visit: (start: number, end: number) => void): void =>
      edits.forEach(({ keyStart, keyEnd }, i) => verdicts[i]!.write !== undefined && visit(keyStart, keyEnd))
    const waitMs = store.caches.idle ? -1 : store.caches.holdUp(index, store.elapsedMs, b, eachWritten, changes)
    if (waitMs >= 0) {
      out.u8(WRITE_BLOCKED)
      out.u32(Math.min(waitMs, 0xffff_ffff))
      return false
    }
    const answers = verdicts.map(({ write, details }, i): SentAnswer => {
      const at = cases[i]!
      const stamp = write === undefined ? this.#stampOf(at) : this.#write(at, write, changes)
      return { ok: true, version: write === undefined ? at.version : index, ...details, stamp }
    })
    writeAnswers(answers, bytes, out)
    return true
  }

  #judge(edits: readonly ParsedEdit[], index: Index, b: Uint8Array): { cases: Case[]; verdicts: Verdict[] } {
    this.#unreadable = undefined
    const cases = edits.map((edit) => this.#caseOf(edit, index, b))
    const judgeAll = (judge: typeof judgeEdit, steps: number): Verdict[] =>
      withEffort(steps, () => cases.map((at) => answering(() => judge(this.#context, at))))
    const { isLegacy, hasItemDeltas } = this.#context.registry
    const judgePatches = (): Verdict[] => judgeAll(judgeEdit, MAX_STEPS + READING_STEPS)
    let verdicts: Verdict[]
    if (isLegacy) verdicts = withLegacyRules(() => judgeAll(judgeLegacy, MAX_STEPS))
    else verdicts = hasItemDeltas ? judgePatches() : withTextDeltas(judgePatches)
    if (this.#unreadable !== undefined) throw this.#unreadable
    for (const { valueIfRead } of cases) if (valueIfRead !== undefined) this.#texts.used(valueIfRead)
    return { cases, verdicts }
  }

  #caseOf(edit: ParsedEdit, index: Index, b: Uint8Array): Case {
    const { keys, merges } = this.#store
    const { bytes, registry } = this.#context
    const key = b.subarray(edit.keyStart, edit.keyEnd)
    const handle = keys.find(key, 0, key.length)
    const info = merges.find(key, 0, key.length)
    let text = info === undefined ? '' : undefined
    let value: Utf8Text | undefined
    // Count the work of reading a value at the moment when the value is read, so that a request with many long values
    // stops at the work limit. The same work is counted whether or not the text is cached.
    const read = (): number => {
      const found = keys.find(key, 0, key.length)
      if (!registry.isLegacy && (text ?? value) === undefined) spend(keys.valueLengthOf(found))
      return found
    }
    const textAt = (found: number): Utf8Text => this.#textAt(found)
    const bytesAt = (found: number): Uint8Array => this.#largeAt(found) ?? keys.valueOf(found)
    const { sender } = edit
    return {
      edit,
      key,
      sender: sender && { id: bytes.crc32(b, sender.idStart, sender.idEnd) >>> 0, merges: sender.merges },
      index,
      info,
      version: handle === 0 ? 0 : keys.versionOf(handle),
      get text() {
        if (text !== undefined) return text
        const stored = bytesAt(read())
        return (text = bytes.utf8(stored, 0, stored.length))
      },
      get value() {
        return (value ??= textAt(read()))
      },
      get valueIfRead() {
        return value
      },
      decode: (start, end) => bytes.utf8(b, start, end),
    }
  }

  #largeAt(handle: number): Uint8Array | undefined {
    try {
      return this.#store.keys.largeOf(handle)
    } catch (error) {
      throw (this.#unreadable = error)
    }
  }

  #textAt(handle: number): Utf8Text {
    const { keys } = this.#store
    const large = this.#largeAt(handle)
    return large === undefined ? Utf8Text.of(this.#context.bytes, keys.valueOf(handle)) : this.#texts.of(large)
  }

  #stampOf({ key, version }: Case): number | undefined {
    if (this.#context.registry.isLegacy || version === 0) return undefined
    return this.#store.merges.trailOf(key, version).stamp
  }

  /**
   * Writes the merged value, and returns the new version's stamp (a checksum of the key's history). Returns undefined
   * before vkv/7, which has no stamps.
   */
  #write(at: Case, { text, step, ...rest }: NonNullable<Accepted['write']>, changes: ChangeSink): number | undefined {
    const { registry, table, bytes } = this.#context
    const { key, index, version } = at
    const before = registry.isLegacy && version !== 0 ? { version, text: at.text } : undefined
    const value = typeof text === 'string' ? encodeUtf8(bytes, text) : text.bytes
    this.#store.putMerged(index, key, 0, key.length, value, changes)
    if (typeof text !== 'string') {
      const { keys } = this.#store
      const large = keys.largeOf(keys.find(key, 0, key.length))
      if (large !== undefined) this.#texts.replaced(at.value, version, text, large)
    }
    if (at.sender !== undefined) table.setMerges(index, key, at.sender.id, at.sender.merges + 1)
    const info = { ...rest, born: at.info?.born ?? index, past: at.info?.past ?? [] }
    if (!registry.isLegacy) return table.written(index, key, info, version, step, value)
    const minPastBytes = registry.isBrief ? MIN_PAST_BYTES : FIRST_MIN_PAST_BYTES
    table.writtenLegacy(index, key, info, before, text.slice(0, text.length), minPastBytes)
    return undefined
  }
}

function isAccepted(verdict: Verdict): verdict is Accepted {
  return 'details' in verdict
}
