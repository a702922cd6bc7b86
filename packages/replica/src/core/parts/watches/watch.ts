// One watch at a replica: which changes it selects, and how far it has come.
import { changeEnd, changeTopicEnd, copyOf, EMPTY_BYTES } from '@coppice/protocol'
import type { BytesPort, ConnectionId, Index, WatchMessage } from '@coppice/protocol'
import { probeOf } from '../../journal/filter.ts'
import type { ChangeForm, Position, WatchView } from '../../journal/record.ts'
import type { PayloadFilter } from '../../state/capabilities.ts'

const withoutPayload: ChangeForm = (out, b, start) => {
  const topicEnd = changeTopicEnd(b, start)
  out.u32(topicEnd - start - 4)
  out.rawRange(b, start + 4, topicEnd)
}
const whole: ChangeForm = (out, b, start, end) => out.rawRange(b, start, end)
const TOPICS_ONLY: WatchView = () => withoutPayload

export class Watch {
  readonly connection: ConnectionId
  readonly watchId: number
  readonly stream: number
  readonly exact: boolean
  readonly topic: Uint8Array
  /** The stream followed by the topic, one character for each byte. */
  readonly name: string
  readonly probe: number | undefined
  /** Whether a gateway holds the watch for its own watchers. Such a watch has a view of the state machine. */
  readonly isFeed: boolean
  /** Undefined if the watcher receives the changes as the journal has them. */
  view: WatchView | undefined
  /** The view as the watcher has sent it. */
  readonly encodedView: Uint8Array | undefined
  /** Watches with the same name and the same variant receive the same bytes. */
  variant: string
  /** Whether the watcher receives only the changes that its token may see. */
  isRestricted = false
  /** The first index whose changes are wanted, or 0 until the start of a watch from "now" is determined. */
  from: Index
  /** Whether the watch began before its first entry was logged, and thus before any purge of that entry. */
  isFromNow = false
  /** The watcher has been sent everything below this position. A watch that is blocked continues here. */
  at: Position = 0
  /** The number of bytes that may still be sent to the watcher. The last message may exceed the remaining credit. */
  credit: number
  /** The number of bytes that were sent to the watcher and that it has not consumed yet. */
  underWay = 0
  /** Whether flow control has paused the watch. It is in no scan then. */
  isBlocked = false

  /** `view` is the decoded view of the message. */
  constructor(connection: ConnectionId, m: WatchMessage, view: WatchView | undefined, bytes: BytesPort) {
    const textOf = (b: Uint8Array): string => bytes.latin1(b, 0, b.length)
    this.connection = connection
    this.watchId = m.watchId
    this.stream = m.stream
    this.exact = m.exact
    this.topic = copyOf(m.topic)
    this.name = String.fromCharCode(m.stream) + textOf(m.topic)
    this.probe = probeOf(m.stream, m.topic, m.exact)
    this.isFeed = view !== undefined
    this.view = view ?? (m.topicsOnly && TOPICS_ONLY)
    this.encodedView = m.view && copyOf(m.view)
    this.variant = `${m.exact} ${m.topicsOnly} ${textOf(m.view ?? EMPTY_BYTES)}`
    this.from = m.from
    this.credit = m.credit
  }

  /** Leaves out the changes that the watcher's token may not see. The watch must not have joined a scan yet. */
  restrict(maySee: PayloadFilter): void {
    const view = this.view ?? (() => whole)
    this.view = (b, start) => (maySee(b, changeTopicEnd(b, start), changeEnd(b, start)) ? view(b, start) : undefined)
    this.variant = `connection ${this.connection} ${this.variant}`
    this.isRestricted = true
  }
}
