// Servers that host several groups share one link. Messages of the group in the hello are sent unchanged, as older
// servers expect. Messages of any other group have a header:
//
//   u8 0xe0 · u8 length, group name · u8 length, store id · the message
import { DecodeError, GROUPS_PROTOCOL, type GroupName, type StoreId } from '@coppice/protocol'
import { nodeText } from '../process/node-bytes.js'

/**
 * This byte is above the message kinds and below the transport frames, so a large message with a header can be
 * fragmented.
 */
const FRAME_OF_GROUP = 0xe0

/** The group and store on whose behalf a server sends a message. */
export interface GroupAddress {
  readonly group: GroupName
  readonly storeId: StoreId
}

/** The header of each message of an additional group. */
export function groupHeader({ group, storeId }: GroupAddress): Uint8Array {
  const names = [group, storeId].map((name) => nodeText.encode(name))
  return Uint8Array.from([FRAME_OF_GROUP, ...names.flatMap((name) => [name.length, ...name])])
}

/** The length of the header, or 0 for a message of the first group. */
export function headerLength(bytes: Uint8Array): number {
  if (bytes[0] !== FRAME_OF_GROUP) return 0
  const storeAt = 2 + (bytes[1] ?? 0)
  const end = storeAt + 1 + (bytes[storeAt] ?? 0)
  if (end >= bytes.length) throw new DecodeError('the header of a group message is truncated')
  return end
}

/** Reads the header. `length` is its length, which must not be 0. */
export function speakerIn(bytes: Uint8Array, length: number): GroupAddress {
  const storeAt = 2 + bytes[1]!
  return {
    group: nodeText.decode(bytes.subarray(2, storeAt)),
    storeId: nodeText.decode(bytes.subarray(storeAt + 1, length)),
  }
}

/** Whether an end with this protocol version understands group headers. */
export function knowsGroups(version: number): boolean {
  return version >= GROUPS_PROTOCOL
}
