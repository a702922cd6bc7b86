// Loads a backup that lacks some values (PROTOCOL 7 V3). Their keys stay in the state while the log is replayed, so that all
// entries that do not read those values have their original results. The keys that still lack a value are then deleted.
import { randomBytes } from 'node:crypto'
import type { Index } from '@coppice/protocol'
import { gapsOf, pack, type ValueRef } from '../../core/journal/values/packing.ts'
import type { ValueTable } from '../../core/journal/values/ports.ts'
import type { StoredState } from '../../core/storage/stored-state.ts'
import { BackupError, type LostValue } from './blocks.ts'

/** Lost values get addresses from here on, which no file has. */
const NOWHERE = 2 ** 52

/** What a state lacks because values were lost. */
export interface Loss {
  /** The keys that are left out, in ascending order. */
  readonly keys: readonly Uint8Array[]
  /** The writes that needed a lost value. Their effects on other keys may be missing too. */
  readonly writes: readonly Index[]
  /** Whether the key history is left out. That happens for any lost value, even one that a later write has replaced. */
  readonly dropsHistory: boolean
}

export const NO_LOSS: Loss = { keys: [], writes: [], dropsHistory: false }

export class Salvage {
  readonly #state: StoredState
  readonly #keys: Uint8Array[] = []
  readonly #writes = new Set<Index>()
  /** The value of a key to which a write has copied its lost value. */
  readonly #standIn = randomBytes(32)

  constructor(state: StoredState) {
    const { changes } = state
    if (changes.values === undefined) throw new BackupError('is inconsistent: it lacks values, but has no keys')
    this.#state = state
    changes.values.job.onLost = () => {
      this.#writes.add(changes.index)
      return this.#standIn
    }
  }

  /** `packed` is the form in which `chunk` would be stored. Returns one in which the `lost` values are unreadable. */
  withoutValues(chunk: Uint8Array, packed: Uint8Array, lost: readonly LostValue[]): Uint8Array {
    const places = new Map(this.#table.locate(chunk.subarray(1)).map((place) => [1 + place.at, place]))
    const gaps = new Map(gapsOf(packed).map((gap) => [gap.at, gap]))
    for (const { at, crc } of lost) {
      const place = places.get(at)
      if (place === undefined) throw new BackupError('is inconsistent: it lacks a value that belongs to no key')
      gaps.set(at, { at, length: place.length, crc, address: NOWHERE + this.#keys.length })
      this.#keys.push(new Uint8Array(place.key))
    }
    return pack(
      chunk,
      [...gaps.values()].sort((a, b) => a.at - b.at),
    )
  }

  /** Call it after the last entry. `pause` is awaited after each deletion. */
  async deleteKeys(pause: () => Promise<void>): Promise<Loss> {
    const isLost = (value: ValueRef | Uint8Array): boolean =>
      value instanceof Uint8Array ? this.#standIn.equals(value) : value.address >= NOWHERE
    const keys: Uint8Array[] = []
    for (const key of this.#keys.sort(Buffer.compare)) {
      if (this.#table.deleteIf(key, isLost)) keys.push(key)
      await pause()
    }
    return { keys, writes: [...this.#writes], dropsHistory: true }
  }

  get #table(): ValueTable {
    return this.#state.machine.journalUser!.values!
  }
}
