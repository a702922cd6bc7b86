// Exposes each message between servers at three moments: before it is sent, while it is in flight, and after it has
// been processed. The observer may kill a host at any of these moments. A sender that is killed at the first moment
// does not send the message. A receiver that is killed at the last moment may or may not have made its write durable.
import type { Message, NodeId, Sender } from '@coppice/protocol'
import type { Cluster, NetworkNode } from '@coppice/sim/internal/kit'

export type Seen = 'leaving' | 'inFlight' | 'arrived'

export interface Passing {
  readonly seen: Seen
  readonly from: NodeId
  readonly to: NodeId
  readonly message: Message
}

/** What happens to an outgoing message: it is lost, or extra copies arrive after these delays in ms. */
export type Delivery = 'lost' | { readonly againAfterMs: readonly number[] } | undefined

/**
 * Passes every message between servers to `look`. The result of `look` can drop or duplicate a message, but only at the
 * moment `leaving`.
 */
export function watchWire(c: Cluster, look: (passing: Passing) => Delivery): void {
  const send = c.network.send.bind(c.network)
  c.network.send = (from: NetworkNode, to: NodeId, message: Message): void => {
    const delivery = look({ seen: 'leaving', from: from.id, to, message })
    if (!from.alive || delivery === 'lost') return
    send(from, to, message)
    for (const ms of delivery?.againAfterMs ?? []) c.kernel.after(ms, () => send(from, to, message))
    look({ seen: 'inFlight', from: from.id, to, message })
  }
  for (const host of c.hosts) {
    const receive = host.receive.bind(host)
    host.receive = (from: Sender, message: Message): void => {
      receive(from, message)
      look({ seen: 'arrived', from: from.id, to: host.id, message })
    }
  }
}
