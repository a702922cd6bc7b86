// Servers that host several groups share one link. Messages of the group in the hello are sent unchanged, as older
// servers expect. Messages of any other group have a header:
//
//   u8 0xe0 · u8 length, group name · u8 length, store id · the message
import { DecodeError, type GroupName, type StoreId } from '@coppice/protocol'
import { nodeText } from '../../process/node-bytes.ts'

/**
 * The first byte of a group header. The value is above all message kinds and below the kinds of transport frames. The
 * transport therefore treats a message with a header as an ordinary message, and can fragment it.
 */
const FRAME_OF_GROUP = 0xe0

/** The group and store on whose behalf a server sends a message. */
export interface GroupAddress {
  readonly group: GroupName
  readonly storeId: StoreId
}

/** Builds the header that precedes each message of an additional group and identifies that group. */
export function groupHeader({ group, storeId }: GroupAddress): Uint8Array {
  const names = [group, storeId].map((name) => nodeText.encode(name))
  return Uint8Array.from([FRAME_OF_GROUP, ...names.flatMap((name) => [name.length, ...name])])
}

/**
 * Returns the length of a message's group header, or 0 if there is no header. Messages of the server's first group have
 * no header.
 */
export function headerLength(bytes: Uint8Array): number {
  if (bytes[0] !== FRAME_OF_GROUP) return 0
  const storeAt = 2 + (bytes[1] ?? 0)
  const end = storeAt + 1 + (bytes[storeAt] ?? 0)
  if (end >= bytes.length) throw new DecodeError('the header of a group message is truncated')
  return end
}

/**
 * Reads the group name and store id from a message's group header. `length` is the header's length, which must not be
 * 0.
 */
export function speakerIn(bytes: Uint8Array, length: number): GroupAddress {
  const storeAt = 2 + bytes[1]!
  return {
    group: nodeText.decode(bytes.subarray(2, storeAt)),
    storeId: nodeText.decode(bytes.subarray(storeAt + 1, length)),
  }
}
