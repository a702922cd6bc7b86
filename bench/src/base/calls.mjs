// Runs and times concurrent calls.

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
