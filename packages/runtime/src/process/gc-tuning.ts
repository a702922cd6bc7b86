// Sets how often the garbage collector of a server marks everything. Without it V8 would count the
// byte arrays that come and go with every frame, and mark several times a second under load.
import { setFlagsFromString } from 'node:v8'

/**
 * What may come anew before the next time, in percent of the objects that are alive (20–30 MiB in a
 * server).
 */
const GROWING_PERCENT = 300

/** For a process that is nothing but a server: it sets the collector of the whole process. */
export function tuneCollector(): void {
  setFlagsFromString(`--heap-growing-percent=${GROWING_PERCENT}`)
}
