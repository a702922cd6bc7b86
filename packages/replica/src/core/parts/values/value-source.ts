// Supplies another replica with any version of a value that this one still holds (PROTOCOL 7 V3): in its state, among the
// values of its latest entries, or in its journal. It waits for no entry, which may itself be waiting for the requester.
import { CHANGE_HEADER_BYTES, changeTopicEnd, DecodeError, readU53 } from '@coppice/protocol'
import { mayMatch, probeOf } from '../../journal/filter.js'
import type { Block } from '../../journal/mark.js'
import { scanRecords, UNDO } from '../../journal/record.js'
import { gapAt, unpackBlock, type Gap, type ValueRef } from '../../journal/values/packing.js'
import type { NamedValue } from '../../journal/values/ports.js'
import type { Services } from '../../services/services.js'

type Needs = Pick<Services, 'bytes' | 'due' | 'log' | 'recovered' | 'rules' | 'state'>
type Wanted = Omit<NamedValue, 'address'>
type OnValue = (bytes: Uint8Array | undefined) => void
/** A copy that has not been verified. */
type Candidate = ValueRef | Uint8Array

export class ValueSource {
  readonly #s: Needs
  /** The waiters of each running search of the journal. A requester repeats its question during a long one. */
  readonly #searches = new Map<string, OnValue[]>()
  /** The position of the block that had the last value. The next one is often there too. */
  #foundAt = -1

  constructor(s: Needs) {
    this.#s = s
  }

  /** Calls `then` with the verified value or undefined, or not at all if the requester should ask again. */
  find(wanted: Wanted, then: OnValue): void {
    const { due, log, recovered, rules, state } = this.#s
    const { key, version } = wanted
    const { index, values } = recovered.changes
    const table = rules.journalUser?.values
    if (table === undefined || state.stateless) return then(undefined)
    const current = table.find(key, version)
    const isPending = current === undefined && due.any && version >= index && version < log.nextIndex
    if (isPending && state.rebuildAfter === undefined) return
    const known = current ?? values?.job.usedOf(version).findLast((each) => isEqual(each.key, key))
    this.#read(wanted, known, (bytes) =>
      bytes === undefined ? this.#search(wanted, table.stream, current !== undefined, then) : then(bytes),
    )
  }

  #read({ length, crc }: Wanted, candidate: Candidate | undefined, then: OnValue): void {
    if (candidate?.length !== length) return then(undefined)
    if (candidate instanceof Uint8Array)
      return then(this.#s.bytes.crc32(candidate, 0, length) === crc ? candidate : undefined)
    const { values } = this.#s.recovered.changes
    if (values === undefined || candidate.crc !== crc) return then(undefined)
    // A long value is requested chunk by chunk.
    const cached = values.loader.cache.get(candidate.address)
    if (cached !== undefined) return then(cached.length === length ? cached : undefined)
    const bytes = new Uint8Array(length)
    if (values.loader.fromMemory(candidate, bytes, 0)) return then(bytes)
    values.fill(bytes, [gapAt(0, candidate)], (damaged) => {
      if (damaged.length === 0) values.loader.cache.set(candidate.address, bytes)
      // Two replicas that have lost a value must not keep waking each other.
      else if (!values.lost.has(candidate.address)) values.suspect(candidate)
      then(damaged.length === 0 ? bytes : undefined)
    })
  }

  /** The journal has a value in the change that wrote it, and in the undo part of the change that replaced it. */
  #search(wanted: Wanted, stream: number, isCurrent: boolean, then: OnValue): void {
    const { key, version, length } = wanted
    const name = `${version} ${length} ${wanted.crc} ${key.join()}`
    const running = this.#searches.get(name)
    if (running !== undefined) return void running.push(then)
    const waiters = [then]
    this.#searches.set(name, waiters)
    const probe = probeOf(stream, key, true)
    const blocks = this.#s.recovered.changes.blocks.filter(
      (block) =>
        block.lastIndex >= version &&
        (block.firstIndex <= version || (!isCurrent && block.undoBytes >= length)) &&
        mayMatch(block, probe),
    )
    const rankOf = ({ at, firstIndex }: Block): number => (at === this.#foundAt ? 2 : Number(firstIndex <= version))
    blocks.sort((a, b) => rankOf(a) - rankOf(b))
    this.#searchIn(blocks, wanted, (bytes) => {
      this.#searches.delete(name)
      for (const each of waiters) each(bytes)
    })
  }

  /** Visits the blocks from the last to the first, and reads none of their other values. */
  #searchIn(blocks: Block[], wanted: Wanted, then: OnValue): void {
    const { changes: journal, journalIo } = this.#s.recovered
    const check = (block: Block, candidate: Candidate | undefined): void =>
      this.#read(wanted, candidate, (bytes) => {
        if (bytes === undefined) return this.#searchIn(blocks, wanted, then)
        this.#foundAt = block.at
        then(bytes)
      })
    while (blocks.length > 0) {
      const block = blocks.pop()!
      const { at, length, bytes: loaded, stored } = block
      if (at < journal.start) continue
      if (loaded === undefined)
        return journalIo.request({ op: 'read', id: journal.id!, at, length, lengths: [length] }, ({ bytes }) =>
          check(block, bytes && candidateOnDisk(bytes, wanted)),
        )
      const candidate = candidateIn(loaded.subarray(0, length), stored?.holes ?? [], wanted)
      if (candidate !== undefined) return check(block, candidate)
    }
    then(undefined)
  }
}

/** The block has not been verified. It may be damaged, or not have been copied yet. */
function candidateOnDisk(block: Uint8Array, wanted: Wanted): Candidate | undefined {
  try {
    return candidateIn(block, unpackBlock(block), wanted)
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/** `holes` are the values that the block's bytes lack. */
function candidateIn(block: Uint8Array, holes: readonly Gap[], wanted: Wanted): Candidate | undefined {
  const { key, version, length } = wanted
  let at = -1
  scanRecords(block, 0, block.length, (b, start, end, index, undoAt) => {
    const topicEnd = changeTopicEnd(b, start)
    const writes = index === version && end - topicEnd === length
    const replaces = start - undoAt > length && readU53(b, undoAt + UNDO.version) === version
    if ((writes || replaces) && isEqual(b.subarray(start + CHANGE_HEADER_BYTES, topicEnd), key))
      at = (writes ? end : start) - length
    return true
  })
  return at < 0 ? undefined : (holes.find((hole) => hole.at === at) ?? block.subarray(at, at + length))
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}
