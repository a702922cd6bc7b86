// The recorded history of a run: every call on a key, with its position in real time, its outcome and the version that
// it saw. Versions are log indexes, so two simple checks detect most wrong reads immediately (I5). First, a read must
// not return an older version of its key than any client knew when the read started. Second, each version must have
// exactly one value.
import type { Outcome } from '@coppice/protocol'
import type { Operation } from '../checker/index.ts'
import { check } from '../kernel/violation.ts'

/** A value, or null if the key is absent. */
export type Value = string | null
export interface Seen {
  readonly version: number
  readonly value: Value
}

/** One call in flight. */
export interface Call {
  readonly process: string
  readonly f: 'read' | 'write' | 'cas'
  readonly key: string
  readonly value: unknown
  readonly invoked: number
  /** The newest version of the key that any client had seen when the call began. */
  readonly floor: number
  /** The unique tag in the written value, or '' if the call writes no tagged value. */
  readonly tag: string
  outcome: 'ok' | 'fail' | 'open' | 'never'
  completed: number
  result: unknown
}

export class History {
  readonly calls: Call[] = []
  #place = 0
  readonly #floors = new Map<string, number>()
  readonly #values = new Map<string, Value>()

  begin(process: string, f: Call['f'], key: string, value: unknown, tag = ''): Call {
    const call: Call = {
      process,
      f,
      key,
      value,
      tag,
      invoked: this.#place++,
      floor: this.#floors.get(key) ?? 0,
      outcome: 'open',
      completed: Infinity,
      result: undefined,
    }
    this.calls.push(call)
    return call
  }

  /** Records the call's answer. `seen` is the key's version and value, if the answer includes them. */
  end(call: Call, outcome: 'ok' | 'fail', result: unknown, seen?: Seen): void {
    call.outcome = outcome
    call.completed = this.#place++
    call.result = result
    if (seen === undefined) return
    const { key, floor, process } = call
    check(seen.version >= floor, 'I5', () => {
      return `${process}: ${call.f} ${key} saw version ${seen.version}; version ${floor} was known before it began`
    })
    const name = `${key}@${seen.version}`
    const known = this.#values.get(name)
    check(known === undefined || known === seen.value, 'I5', () => `${name} is ${known} and ${seen.value}`)
    this.#values.set(name, seen.value)
    this.#floors.set(key, Math.max(seen.version, this.#floors.get(key) ?? 0))
  }

  /** Records that the call failed. Unless the outcome is `not-applied`, the call may still take effect. */
  failed(call: Call, outcome: Outcome): void {
    if (outcome !== 'not-applied') return
    call.outcome = 'never'
    call.completed = this.#place++
  }

  /** The operations for the linearizability checker. A failed read carries no information. */
  operations(): Operation[] {
    const out: Operation[] = []
    for (const call of this.calls) {
      const { process, f, key, invoked } = call
      if (call.outcome === 'never' || (f === 'read' && call.outcome === 'open')) continue
      const value = f === 'read' ? call.result : call.value
      const completed = call.outcome === 'open' ? Infinity : call.completed
      out.push({ process, f, key: JSON.stringify(key), value, outcome: call.outcome, invoked, completed } as Operation)
    }
    return out
  }
}
