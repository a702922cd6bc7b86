// A watcher on the path of the etcd gateway. It must receive exactly the model's events, or fail. One that does neither
// keeps its client from finishing, which ends the run as a violation.
import { Writer, type Index } from '@coppice/protocol'
import { writeEvent, type EventHub, type KeyRange, type KeyValue, type Subscription } from '@coppice/vkv/etcd'
import { check } from '../kernel/violation.ts'
import { bytesOf, type EtcdModel, type State } from './etcd-model.ts'

export class EtcdWatcher {
  readonly #subscription: Subscription
  /** The events below this index have been compared with the model. */
  #checkedTo: Index
  #resume: (() => void) | undefined

  constructor(hub: EventHub, range: KeyRange, from: Index) {
    const filter = { ...range, prevKv: true, noPut: false, noDelete: false, compactedAt: 0 }
    this.#subscription = hub.subscribe(filter, from, () => this.#resume?.())
    this.#checkedTo = from
  }

  /** Reads the events below `to`, as the gateway does for a progress request. */
  async catchUp(model: EtcdModel, to: Index): Promise<void> {
    const subscription = this.#subscription
    const [found, expected] = [new Writer(), new Writer()]
    for (let batch = subscription.peek(to); subscription.next < to; batch = subscription.peek(to)) {
      if (batch === undefined) await new Promise<void>((resolve) => (this.#resume = resolve))
      else {
        for (const part of batch.entries.flatMap(({ parts }) => parts!)) found.raw(part)
        subscription.take(batch)
      }
    }
    const from = this.#checkedTo
    for (const { after, before } of model.changesIn(from, to))
      writeEvent(expected, {
        type: Number(after.version === 0),
        kv: keyValueOf(after),
        prevKv: before && keyValueOf(before),
      })
    check(found.view().join() === expected.view().join(), 'etcd', () => {
      return `a watch of [${from}, ${to}) got ${found.length} bytes that are not ${model.eventsIn(from, to).join()}`
    })
    this.#checkedTo = to
  }

  close(): void {
    this.#subscription.close()
  }
}

function keyValueOf(state: State): KeyValue {
  return { ...state, key: bytesOf(state.key), value: bytesOf(state.value) }
}
