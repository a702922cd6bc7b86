/** Counts the bytes of a stream of equally sized batches, and calls `take` for each complete one. */
export function whole(bytes: number, take: () => void): (chunk: Buffer) => void {
  let have = 0
  return ({ length }) => {
    for (have += length; have >= bytes; have -= bytes) take()
  }
}
