// Replaces damaged values with copies from other replicas (PROTOCOL 7 V3). Damage seldom hits one value alone, so all
// values near it are verified. A copy gets a new address, and a new snapshot then ends the use of the old one.
import type { Millis } from '@coppice/protocol'
import { bytesIn, gapAt, type ValueRef } from '../../journal/values/packing.js'
import type { NamedValue, ValueCursor, ValueTable } from '../../journal/values/ports.js'
import type { ValueStore } from '../../journal/values/value-store.js'
import type { Task } from '../../services/scheduler.js'
import type { Services } from '../../services/services.js'
import { VALUES } from '../../tuning.js'
import type { BlockFetcher } from '../history/block-fetcher.js'
import type { Snapshots } from '../snapshots/snapshots.js'

type Needs = Pick<Services, 'bytes' | 'due' | 'recovered' | 'role' | 'rules' | 'scheduler' | 'state' | 'step'>

/** One walk through all keys, which verifies the values with addresses in [from, to). */
interface Pass {
  from: number
  to: number
  cursor: ValueCursor
  repaired: number
  /** False if only values that an earlier pass has dealt with have caused it. */
  hasNewDamage: boolean
}

export class ValueRepair implements Task {
  wakeAt: Millis = Infinity
  readonly #s: Needs
  readonly #fetcher: BlockFetcher
  readonly #snapshots: Snapshots
  #pass: Pass | undefined
  #next: Pass | undefined
  /** The addresses of the values that could not be read. */
  #suspected = new Set<number>()
  #endedAt: Millis = -Infinity

  constructor(s: Needs, fetcher: BlockFetcher, snapshots: Snapshots) {
    this.#s = s
    this.#fetcher = fetcher
    this.#snapshots = snapshots
    const { values } = s.recovered.changes
    if (values === undefined) return
    values.suspect = (value) => this.#suspect(value)
    values.onLostReleased = (value) => this.#suspect(value, true)
  }

  get isActive(): boolean {
    return this.wakeAt !== Infinity
  }

  get #values(): ValueStore {
    return this.#s.recovered.changes.values!
  }

  tick(): void {
    if (this.#s.step.now < this.wakeAt) return
    this.wakeAt = Infinity
    if (this.#pass === undefined) [this.#pass, this.#next] = [this.#next, undefined]
    this.#withTable((table) => this.#verify(table, this.#pass!))
  }

  #suspect({ address }: ValueRef, hasLeft = false): void {
    const pass = this.#pass
    const isNew = hasLeft || (!this.#suspected.has(address) && !this.#values.lost.has(address))
    if (this.#suspected.size >= VALUES.maxSuspected) this.#suspected = new Set()
    this.#suspected.add(address)
    if (pass?.hasNewDamage === true && address >= pass.from && address < pass.to) return
    const next = (this.#next ??= { from: Infinity, to: 0, cursor: undefined, repaired: 0, hasNewDamage: false })
    next.from = Math.min(next.from, address - VALUES.verifiedBytes)
    next.to = Math.max(next.to, address + VALUES.verifiedBytes)
    next.hasNewDamage ||= isNew
    if (pass === undefined) this.#scheduleNext()
  }

  #verify(table: ValueTable, pass: Pass): void {
    const found: NamedValue[] = []
    pass.cursor = table.list(pass.cursor, pass.from, pass.to, found)
    if (pass.cursor === undefined) this.#s.recovered.journalIo.evictLacking(this.#suspected)
    let end = 0
    const gaps = found.map((value) => gapAt((end += value.length) - value.length, value))
    this.#values.fill(new Uint8Array(bytesIn(found)), gaps, (damaged) => {
      for (const gap of gaps) if (!damaged.includes(gap)) this.#values.lost.delete(gap.address)
      let left = damaged.length
      if (left === 0) this.#continue(pass)
      for (const gap of damaged)
        this.#fetch(found[gaps.indexOf(gap)]!, pass, () => --left === 0 && this.#continue(pass))
    })
  }

  #fetch({ key, version, address, length, crc }: NamedValue, pass: Pass, done: () => void): void {
    const { bytes, step } = this.#s
    const { lost } = this.#values
    this.#fetcher.fetch({ key: bytes.latin1(key, 0, key.length), firstIndex: version, length, crc }, true, (copy) =>
      this.#withTable((table) => {
        // A value that has been overwritten meanwhile needs no repair.
        if (table.find(key, version) === undefined) return done()
        if (copy !== undefined) {
          this.#snapshots.discard('it names a damaged value')
          table.rewrite(key, copy)
          pass.repaired++
        } else if (!lost.has(address)) {
          lost.add(address)
          step.event('valueLost', { version })
        }
        done()
      }),
    )
  }

  #continue(pass: Pass): void {
    const { step } = this.#s
    if (pass.cursor !== undefined) return this.#wake(step.now + 1)
    this.#pass = undefined
    this.#endedAt = step.now
    if (pass.repaired > 0) step.event('valuesRepaired', { count: pass.repaired })
    // The committed snapshot may also name a damaged value that the state no longer has.
    if (pass.repaired > 0 || pass.hasNewDamage) this.#snapshots.replace()
    if (this.#next !== undefined) this.#scheduleNext()
  }

  #scheduleNext(): void {
    this.#wake(this.#endedAt + (this.#next!.hasNewDamage ? VALUES.waitMs : VALUES.lostRetryMs))
  }

  #wake(at: Millis): void {
    this.wakeAt = Math.max(at, this.#s.step.now)
    this.#s.scheduler.activate(this)
  }

  #withTable(run: (table: ValueTable) => void): void {
    const { due, role, rules, state } = this.#s
    due.between(() => (role.reloading || state.stateless ? undefined : run(rules.journalUser!.values!)))
  }
}
