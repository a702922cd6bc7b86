// A pure core whose work is a sequence of requests is written as a generator, called a script. It yields one effect at a
// time, and its next input is the result of that effect. A failure is thrown into the script.

/** The effects of a script, as methods: the name is the kind of effect, and the return type is that of its result. */
type Effects<E> = Record<keyof E, (...args: never[]) => unknown>

/** One effect of a script. */
export type ScriptEffect<E extends Effects<E>> = { [K in keyof E]: { kind: K; args: Parameters<E[K]> } }[keyof E]

/** A script with the effects `E`. */
export type Script<E extends Effects<E>, Result> = Generator<ScriptEffect<E>, Result, unknown>

/** Executes each kind of effect, at once or asynchronously. */
export type Executor<E extends Effects<E>> = {
  [K in keyof E]: (...args: Parameters<E[K]>) => ReturnType<E[K]> | Promise<ReturnType<E[K]>>
}

/** Returns the function with which a script requests an effect: `yield* perform(kind, ...args)`. */
export function performerOf<E extends Effects<E>>() {
  return function* <K extends keyof E>(kind: K, ...args: Parameters<E[K]>): Script<E, ReturnType<E[K]>> {
    return (yield { kind, args }) as ReturnType<E[K]>
  }
}

/** Runs a script. Once `isStopped` returns true, no further effect is executed, and the result is undefined. */
export async function runScript<E extends Effects<E>, Result>(
  script: Script<E, Result>,
  executor: Executor<E>,
  isStopped: () => boolean,
): Promise<Result | undefined> {
  let next = script.next()
  while (!isStopped()) {
    if (next.done === true) return next.value
    let result: unknown
    try {
      result = executor[next.value.kind](...next.value.args)
      // Other results are not awaited, so that the simulator executes them within one of its events.
      if (result instanceof Promise) result = await result
    } catch (error) {
      next = script.throw(error)
      continue
    }
    next = script.next(result)
  }
  return undefined
}
