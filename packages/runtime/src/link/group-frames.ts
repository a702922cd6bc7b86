// Servers that host several groups have one link with each other. What is said for the first group of
// its hello goes as it is, as towards released servers; what is said for another one has a header:
//
//   u8 0xe0 · u8 length, name of the group · u8 length, id of its store · the message
import { DecodeError, GROUPS_PROTOCOL, type GroupName, type StoreId } from '@coppice/protocol'
import { nodeText } from '../process/node-bytes.js'

/** Above the kinds of messages, below those of transport frames: so a large one can go in fragments. */
const FRAME_OF_GROUP = 0xe0

/** For whom a server speaks. */
export interface GroupAddress {
  readonly group: GroupName
  readonly storeId: StoreId
}

/** What goes before each message of a further group. */
export function groupHeader({ group, storeId }: GroupAddress): Uint8Array {
  const names = [group, storeId].map((name) => nodeText.encode(name))
  return Uint8Array.from([FRAME_OF_GROUP, ...names.flatMap((name) => [name.length, ...name])])
}

/** Bytes before the message itself; 0: it is said for the first group. */
export function headerLength(bytes: Uint8Array): number {
  if (bytes[0] !== FRAME_OF_GROUP) return 0
  const storeAt = 2 + (bytes[1] ?? 0)
  const end = storeAt + 1 + (bytes[storeAt] ?? 0)
  if (end >= bytes.length) throw new DecodeError('message of a group ends within its header')
  return end
}

/** For whom it is said; `length`: of the header, not 0. */
export function speakerIn(bytes: Uint8Array, length: number): GroupAddress {
  const storeAt = 2 + bytes[1]!
  return {
    group: nodeText.decode(bytes.subarray(2, storeAt)),
    storeId: nodeText.decode(bytes.subarray(storeAt + 1, length)),
  }
}

/** Whether an end that speaks `version` can be told something for this group. */
export function knowsGroups(version: number): boolean {
  return version >= GROUPS_PROTOCOL
}
