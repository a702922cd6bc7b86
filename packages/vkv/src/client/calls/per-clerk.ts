// State that all calls of one connection share, and that lasts as long as its clerk.
import type { ClerkLike } from '@coppice/clerk/core'

/** Returns a function that gives each clerk its own state. `create` gets the arguments of the clerk's first call. */
export function perClerk<State, More extends unknown[]>(
  create: (clerk: ClerkLike, ...more: More) => State,
): (clerk: ClerkLike, ...more: More) => State {
  const states = new WeakMap<ClerkLike, State>()
  return (clerk, ...more) => {
    let state = states.get(clerk)
    if (state === undefined) states.set(clerk, (state = create(clerk, ...more)))
    return state
  }
}
