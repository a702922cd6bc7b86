// What was counted so far.
export const counts = new Map<string, number>()

export function count(what: string, more = 1) {
  counts.set(what, (counts.get(what) ?? 0) + more)
}
