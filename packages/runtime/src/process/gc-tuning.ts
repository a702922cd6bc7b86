// Sets how often the garbage collector of a server runs a full mark phase. By default, V8 counts the short-lived byte
// arrays of every frame as heap growth, and therefore runs that phase several times a second under load.
import { setFlagsFromString } from 'node:v8'

/**
 * The heap growth that is allowed before the next full mark, in percent of the live objects (20–30 MiB in a server).
 */
const GROWING_PERCENT = 300

/**
 * Tunes the garbage collector of the whole process. Call it only in a process that runs nothing but a server.
 * @internal
 */
export function tuneCollector(): void {
  setUntilExit('--heap-growing-percent', GROWING_PERCENT, 0)
}

/**
 * Keeps the young generation at its present size, in a process that allocates little once it has started. V8 would
 * otherwise grow it to 32 MiB during the start.
 * @internal
 */
export function keepYoungGenerationSmall(): void {
  setUntilExit('--semi-space-growth-factor', 1, 2)
}

/** The command saves its code cache at exit, and V8 rejects a cache that was saved under other flags than a start has. */
function setUntilExit(flag: string, value: number, defaultValue: number): void {
  setFlagsFromString(`${flag}=${value}`)
  process.prependOnceListener('exit', () => setFlagsFromString(`${flag}=${defaultValue}`))
}
