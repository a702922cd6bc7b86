// Runs and times concurrent calls.

/** The time in ms, on a monotonic clock that all processes of a host share. */
export const now = () => Number(process.hrtime.bigint()) / 1e6

export async function millisOf(work) {
  const begunAt = performance.now()
  await work()
  return performance.now() - begunAt
}

/** Starts `work` for all numbers below `count` at once. */
export function together(count, work) {
  return Promise.all(Array.from({ length: count }, (_, n) => work(n)))
}

/** Runs `work` for all numbers below `count`, with `callers` at a time. */
export function shared(count, callers, work) {
  let next = 0
  return together(callers, async () => {
    while (next < count) await work(next++)
  })
}
