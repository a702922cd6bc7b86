// The common frame of all benchmark programs. Everything that a program started is stopped in reverse order, however
// the program exits, including on Ctrl-C.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

/** Registers a cleanup function that runs when the program exits. */
export type AtEnd = (undo: () => Promise<void> | void) => void

const INTERRUPTED = 130

/** An invalid option. Reported without a stack trace. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

export async function runTool(work: (atEnd: AtEnd) => Promise<void>): Promise<void> {
  const { atEnd, undoAll } = cleanups()
  let interrupted = false
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      // A second interrupt exits without waiting for the cleanup.
      if (interrupted) process.exit(INTERRUPTED)
      interrupted = true
      note('stopping …')
      void undoAll().then(() => process.exit(INTERRUPTED))
    })
  }
  try {
    await work(atEnd)
  } catch (error) {
    process.exitCode = 1
    // Work that the user interrupted is expected to fail, so its error is not reported.
    if (!interrupted) note(error instanceof UsageError ? error.message : String((error as Error).stack ?? error))
  }
  if (!interrupted) await undoAll()
}

/** Runs `work`, and then stops everything that it has started. */
export async function scoped<T>(atEnd: AtEnd, work: (atScopeEnd: AtEnd) => Promise<T>): Promise<T> {
  const scope = cleanups()
  atEnd(scope.undoAll)
  return work(scope.atEnd).finally(scope.undoAll)
}

function cleanups(): { readonly atEnd: AtEnd; readonly undoAll: () => Promise<void> } {
  const undos: Parameters<AtEnd>[0][] = []
  const undoEach = async (): Promise<void> => {
    for (let undo = undos.pop(); undo !== undefined; undo = undos.pop()) {
      try {
        await undo()
      } catch (error) {
        note(`at the end: ${(error as Error).message}`)
      }
    }
  }
  // An interrupt must wait for a cleanup that is under way.
  let undoing = Promise.resolve()
  return { atEnd: (undo) => undos.push(undo), undoAll: () => (undoing = undoing.then(undoEach)) }
}

/** Creates a temporary directory that is removed when the program exits. */
export function tempDir(atEnd: AtEnd, parent: string = tmpdir()): string {
  const dir = mkdtempSync(join(parent, 'coppice-bench-'))
  atEnd(() => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }))
  return dir
}

/**
 * Parses named string options, all of which have defaults. For --help it prints the help and exits. `positional` names
 * the only positional argument.
 */
export function optionsOf<T extends Readonly<Record<string, string>>>(
  help: string,
  defaults: T,
  positional?: string,
): Record<keyof T, string> {
  try {
    const texts = Object.entries(defaults).map(([name, value]) => [name, { type: 'string' as const, default: value }])
    const { values, positionals } = parseArgs({
      options: {
        ...(Object.fromEntries(texts) as Record<string, { type: 'string'; default: string }>),
        help: { type: 'boolean', short: 'h', default: false },
        output: { type: 'string', short: 'o', default: 'table' },
      },
      allowPositionals: positional !== undefined,
    })
    if (!values.help) {
      if (positional === undefined) return values as unknown as Record<keyof T, string>
      if (positionals.length !== 1)
        throw new Error(`${positional.toUpperCase()} is needed, and nothing else beside options`)
      return { ...values, [positional]: positionals[0]! } as unknown as Record<keyof T, string>
    }
  } catch (error) {
    throw new UsageError(`${(error as Error).message}\n\n${help}`)
  }
  process.stdout.write(`${help}\n`)
  process.exit(0)
}

/** Parses a list of numbers, such as "64,256". */
export function numbersOf(name: string, text: string, least = 1): number[] {
  return text.split(',').map((part) => {
    const value = Number(part)
    if (Number.isInteger(value) && value >= least && part.trim() !== '') return value
    throw new UsageError(`--${name}: "${part}" is not a whole number of at least ${least}`)
  })
}

export function numberOf(name: string, text: string, least = 1): number {
  return numbersOf(name, text.includes(',') ? 'one number' : text, least)[0]!
}

/** Parses a list of names, such as "a,b", and rejects those that are not in `known`. */
export function namesOf<T extends string>(name: string, text: string, known: readonly T[]): T[] {
  return text.split(',').map((part) => {
    const found = known.find((each) => each === part.trim())
    if (found !== undefined) return found
    throw new UsageError(`--${name}: "${part}" is none of ${known.join(', ')}`)
  })
}

/** Prints a line for the user that is not part of the results. */
export function note(line: string): void {
  process.stderr.write(`${line}\n`)
}
