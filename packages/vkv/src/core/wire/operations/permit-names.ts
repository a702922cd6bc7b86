// The names of a semaphore's locks (PROTOCOL 9). Stored locks have these names, so they must not change.
//
//   NAME/permit/WEIGHT-of-LIMIT-RANDOM    one for each permit
//   NAME/queue                            its waiters are those of the semaphore

export const PERMIT_INFIX = '/permit/'
export const QUEUE_SUFFIX = '/queue'
/** All ids have this length, so that one watch covers all permits: the topic of a lock begins with its name's length. */
export const PERMIT_ID_CHARS = 40
/** The length of a permit's name without the name of its semaphore. */
export const PERMIT_SUFFIX_CHARS = PERMIT_INFIX.length + PERMIT_ID_CHARS
/** Leaves at least 15 random characters in an id. */
export const MAX_SEMAPHORE_LIMIT = 2 ** 32
/** The value of a permit's lock that a client holds only to remove its record. Such a permit has no weight. */
export const SWEEPER = '(removing an expired permit)'

/** What the name of a permit says. */
export interface Share {
  readonly semaphore: string
  readonly weight: number
  readonly limit: number
}

/** Returns undefined if `name` is not that of a permit. */
export function parsePermit(name: string): Share | undefined {
  const match = /^\/permit\/(\d+)-of-(\d+)-\w+$/.exec(name.slice(-PERMIT_SUFFIX_CHARS))
  if (match === null || name.length <= PERMIT_SUFFIX_CHARS) return undefined
  const weight = Number(match[1])
  const limit = Number(match[2])
  if (weight < 1 || weight > limit || limit > MAX_SEMAPHORE_LIMIT) return undefined
  return { semaphore: name.slice(0, -PERMIT_SUFFIX_CHARS), weight, limit }
}
