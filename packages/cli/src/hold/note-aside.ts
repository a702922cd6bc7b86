// The messages of a command that supervises a user's program.
import { writeAvailable } from '@coppice/runtime'
import { onOneLine } from '../base/output.ts'

/**
 * Like `note`, for use while a child command shares stderr. The child may have filled the pipe, and the shared
 * descriptor is in blocking mode. Output that cannot be written at once is dropped, because a blocked write would stop
 * this process from supervising the child.
 */
export function noteAside(text: string): void {
  try {
    writeAvailable(2, Buffer.from(`${onOneLine(text)}\n`), true)
  } catch {
    // The reader has gone, or the device is full.
  }
}
