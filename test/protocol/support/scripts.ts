// Plays a script, the generator of a pure core, against prepared results.

/**
 * Returns the script's result and its effects, each as its kind followed by its arguments. `results` has a function for
 * each kind of effect that returns something or fails.
 */
export function playScript<Result>(
  script: Generator<{ kind: string; args: readonly unknown[] }, Result, unknown>,
  results: Readonly<Record<string, (...args: never[]) => unknown>>,
): { effects: unknown[][]; result: Result } {
  const effects: unknown[][] = []
  let next = script.next()
  while (next.done !== true) {
    const { kind, args } = next.value
    effects.push([kind, ...args])
    let result: unknown
    try {
      result = results[kind]?.(...(args as never[]))
    } catch (error) {
      next = script.throw(error)
      continue
    }
    next = script.next(result)
  }
  return { effects, result: next.value }
}

/** The result of an effect that fails. */
export const failing = (message: string) => (): never => {
  throw new Error(message)
}
