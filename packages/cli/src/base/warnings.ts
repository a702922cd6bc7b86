// Warnings about a state that the user should know. They change neither stdout nor the exit code.
import { note, paint } from './output.ts'

const seen = new Set<string>()
/** The warnings that have not been printed yet, or undefined if each is printed at once. */
let held: string[] | undefined

/** Prints a warning, at most once in a process. */
export function warn(message: string): void {
  if (seen.has(message)) return
  seen.add(message)
  if (held === undefined) note(`${paint('yellow', 'warning:', process.stderr)} ${message}`)
  else held.push(message)
}

/** Keeps later warnings back until `takeWarnings` is called. */
export function holdWarnings(): void {
  held ??= []
}

export function takeWarnings(): string[] {
  const taken = held ?? []
  held = undefined
  for (const message of taken) seen.delete(message)
  return taken
}
