// The limits do not contradict each other. A check at load time would be part of every client's bundle.
import { expect, test } from 'vitest'
import * as limits from '@coppice/protocol'

test.each([
  ['a window admits at least 1,024 requests', limits.CLERK_WINDOW >= 1_024],
  ['a run fits into the window', limits.MAX_RUN_REQUESTS <= limits.CLERK_WINDOW],
  ['a fragment fits into a frame', limits.FRAGMENT_BYTES < limits.MAX_FRAME_BYTES],
  ['an operation fits into a message', limits.MAX_OPERATION_BYTES < limits.MAX_MESSAGE_BYTES],
  ['a chunk fits into a message', limits.CHUNK_BYTES < limits.MAX_MESSAGE_BYTES],
  ['a piece of log fits into a message, whatever record ends it', limits.LOG_PIECE_BYTES < limits.MAX_MESSAGE_BYTES],
  ['a transfer keeps its link busy', limits.TRANSFER_WINDOW_BYTES >= 4 * limits.CHUNK_BYTES],
  ['what is asked for may wait for the disk', limits.TRANSFER_WRITING_BYTES <= limits.TRANSFER_WINDOW_BYTES],
  ['a record fits into the uncommitted window', limits.MAX_RECORD_BYTES <= limits.MAX_UNCOMMITTED_BYTES],
  ['a key is a topic', limits.MAX_KEY_BYTES <= limits.MAX_TOPIC_BYTES],
  [
    'the journal keeps what the largest entry changes',
    limits.CHANGE_LOG_BYTES > limits.MAX_OPERATION_BYTES + limits.CHANGE_CHUNK_BYTES,
  ],
  ['a portion of credit is a part of the window', limits.WATCH_CREDIT_BYTES * 4 <= limits.WATCH_WINDOW_BYTES],
  ['a chunk of changes holds any small one', limits.FRAGMENT_BYTES < limits.CHANGE_CHUNK_BYTES],
  ['the out-of-order buffer holds a full window', limits.MAX_OUT_OF_ORDER_BYTES >= limits.MAX_UNCOMMITTED_BYTES],
])('%s', (_, holds) => {
  expect(holds).toBe(true)
})
