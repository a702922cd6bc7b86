// Compares many values in the value files with one operand, in the background (PROTOCOL 7 V3). A query that read them
// itself would keep all entries waiting. Instead it is repeated until the order of every value is known.
// The primary also notes here the results for a write whose values it has loaded ahead.
import type { Millis } from '@coppice/protocol'
import { bufferFor, type NamedValue, type ValueStore } from '@coppice/replica'
import { compareKeys } from '../wire/etcd/model.ts'

/** The values that are read together. */
const BATCH_BYTES = 256 * 1024
/** The results for an operand are dropped when no query has waited for them for this long, in ms. */
const KEPT_MS = 10_000
/** A query reads the values for further operands itself. Each may take memory for every large value. */
const MAX_OPERANDS = 16
/** The reads pause after this many batches without a repetition of the query, whose caller may have left. */
const MAX_UNASKED_BATCHES = 64

export class ValueOrder {
  /** The results by address. Undefined for a damaged value. */
  readonly orders = new Map<number, number | undefined>()
  readonly operand: Uint8Array
  /** A query reads the values from this address on itself, so that writes cannot keep it from ending. */
  readonly end: number
  askedAt: Millis
  readonly #values: ValueStore
  #wanted: NamedValue[] = []
  #isReading = false
  #batchesLeft = 0

  constructor(values: ValueStore, operand: Uint8Array, now: Millis) {
    this.end = values.writer.end
    this.askedAt = now
    this.#values = values
    this.operand = operand.slice()
  }

  want(value: NamedValue): void {
    this.#wanted.push(value)
  }

  /** Continues with the wanted values, and returns whether the query must wait for any. */
  advance(): boolean {
    const isBusy = this.#isReading || this.#wanted.length > 0
    this.#batchesLeft = MAX_UNASKED_BATCHES
    this.#read()
    return isBusy
  }

  #read(): void {
    if (this.#isReading || this.#wanted.length === 0 || this.#batchesLeft-- === 0) return
    const batch: NamedValue[] = []
    for (let bytes = 0; bytes < BATCH_BYTES && this.#wanted.length > 0; bytes += batch.at(-1)!.length)
      batch.push(this.#wanted.pop()!)
    const { into, gaps, views } = bufferFor(batch)
    this.#isReading = true
    this.#values.loader.load(into, gaps, (damaged) => {
      for (const [i, { address }] of gaps.entries()) this.orders.set(address, compareKeys(views[i]!, this.operand))
      for (const { address } of damaged) this.orders.set(address, undefined)
      this.#isReading = false
      this.#read()
    })
  }
}

export class ValueOrders {
  #all: ValueOrder[] = []

  find(operand: Uint8Array): ValueOrder | undefined {
    return this.#all.find((each) => compareKeys(each.operand, operand) === 0)
  }

  /** Returns undefined if too many operands are in use. */
  of(values: ValueStore, operand: Uint8Array, now: Millis): ValueOrder | undefined {
    this.#all = this.#all.filter(({ askedAt }) => now - askedAt < KEPT_MS)
    let order = this.find(operand)
    if (order === undefined && this.#all.length < MAX_OPERANDS)
      this.#all.push((order = new ValueOrder(values, operand, now)))
    return order
  }
}
