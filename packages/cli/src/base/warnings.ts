// Warnings about input that is valid, but probably not what the user meant. They change neither stdout nor the exit code.
import { note, paint } from './output.js'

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

/** Whether a duration is a bare number other than zero. */
export function isUnitless(duration: unknown): boolean {
  return /^\s*\d+(\.\d+)?\s*$/.test(String(duration)) && Number(duration) > 0
}

/** Warns if a duration has no unit, because other tools read such a number as seconds. `name` says where it was given. */
export function warnIfUnitless(name: string, duration: unknown): void {
  const text = String(duration).trim()
  if (isUnitless(text))
    warn(`${name} ${text} has no unit and means ${text} milliseconds; write ${text}s for seconds, or ${text}ms`)
}
