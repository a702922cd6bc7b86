// The released tests that fail because of a fault of today's packages. docs/status.md must name each of these faults.
import { CONDITIONS, DEFAULTS, type Difference } from './differences.js'

/** `reason` quotes docs/status.md. */
export const KNOWN_PROBLEMS: readonly Difference[] = [
  {
    ...DEFAULTS,
    titles: CONDITIONS.map((name) => `in a burst, each ${name} that omits a default keeps its place with one request`),
    line: 45,
    error: 'to deeply equal [ 2, 3, 4,',
    reason: 'More than 100 unawaited typed conditions keep only the order for each key',
  },
]
