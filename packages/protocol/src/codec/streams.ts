// Ordered streams (PROTOCOL 0, rule O1). A small message may overtake a large one on a connection, but
// never one of its own stream. There are two kinds of streams:
//
//   a watch            its changes and its end. Key watches, published topics, lock grants, leader
//                      changes and cache revocations are all watches.
//   a client session   its requests and skips in one direction, its replies and refusals in the other
//
// Every other message is correct in any order: reads and control messages carry an id that their
// answer repeats, and servers tolerate reordering among themselves.
import { readU53 } from '../encoding/bytes.ts'
import { RUN_REQUESTS, RUN_SKIP } from '../formats/record.ts'
import { KIND_CHANGES, KIND_ORDERED_REQUESTS, KIND_REFUSED, KIND_REPLIES, KIND_WATCH_END } from './kinds.ts'

/** The stream id of a message that belongs to no ordered stream. */
export const NO_STREAM = 0

/**
 * Returns the id of the ordered stream to which an encoded message belongs. The id is positive for a client session and
 * negative for a watch, and is unique within one direction of a connection.
 */
export function streamOf(encoded: Uint8Array): number {
  switch (encoded[0]) {
    case RUN_REQUESTS:
    case KIND_ORDERED_REQUESTS:
    case RUN_SKIP:
    case KIND_REPLIES:
      return readU53(encoded, 1)
    case KIND_REFUSED:
      // In refusals of reads and registrations the clerkId is 0, which equals NO_STREAM.
      return readU53(encoded, 2)
    case KIND_CHANGES:
    case KIND_WATCH_END:
      return -1 - readU53(encoded, 1)
    default:
      return NO_STREAM
  }
}
