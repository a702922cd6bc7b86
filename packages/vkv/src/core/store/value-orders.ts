// Compares many values in the value files with one operand, in the background (PROTOCOL 7 V3). A query that read them
// itself would keep all entries waiting. Instead it is repeated until the order of every value is known.
import type { Millis } from '@coppice/protocol'
import type { ValueRef, ValueStore } from '@coppice/replica'
import { compareKeys } from '../wire/etcd/model.js'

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
  #wanted: ValueRef[] = []
  #isReading = false
  #batchesLeft = 0

  constructor(values: ValueStore, operand: Uint8Array, now: Millis) {
    this.end = values.writer.end
    this.askedAt = now
    this.#values = values
    this.operand = operand.slice()
  }

  want(value: ValueRef): void {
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
    const gaps: (ValueRef & { readonly at: number })[] = []
    let end = 0
    for (; end < BATCH_BYTES && this.#wanted.length > 0; end += gaps.at(-1)!.length)
      gaps.push({ ...this.#wanted.pop()!, at: end })
    const bytes = new Uint8Array(end)
    this.#isReading = true
    this.#values.fill(bytes, gaps, (damaged) => {
      for (const { address, at, length } of gaps)
        this.orders.set(address, compareKeys(bytes.subarray(at, at + length), this.operand))
      for (const { address } of damaged) this.orders.set(address, undefined)
      this.#isReading = false
      this.#read()
    })
  }
}

export class ValueOrders {
  #all: ValueOrder[] = []

  /** Returns undefined if too many operands are in use. */
  of(values: ValueStore, operand: Uint8Array, now: Millis): ValueOrder | undefined {
    this.#all = this.#all.filter(({ askedAt }) => now - askedAt < KEPT_MS)
    let order = this.#all.find((each) => compareKeys(each.operand, operand) === 0)
    if (order === undefined && this.#all.length < MAX_OPERANDS)
      this.#all.push((order = new ValueOrder(values, operand, now)))
    return order
  }
}
