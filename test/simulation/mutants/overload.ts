// Mutants of the handling of overload (PROTOCOL 5 R9). They violate only the progress invariants.
import type { Mutant } from './mutant.ts'

const INBOX = 'replica/src/core/parts/inbox/inbox.ts'
const WINDOW = 'replica/src/core/parts/inbox/write-window.ts'
const PRIMARY = 'replica/src/core/parts/writes/primary.ts'
const SHEDDER = 'clerk/src/client/calls/load-shedder.ts'
const TEN_TIMES = 'load-is-ten-times-the-capacity'
const ERRATIC = 'burst-on-erratic-disks'
const ADMITTED = 'renewal-arrives-behind-admitted-writes'
const BURST = 'burst-of-expensive-writes'

function mutant(name: string, scenario: string, file: string, find: string, replace: string): Mutant {
  return { name, rule: 'R9', edits: [{ file, find, replace }], scenario, seeds: 1 }
}

export const OVERLOAD_MUTANTS: readonly Mutant[] = [
  mutant('primary admits a whole burst', BURST, WINDOW, 'this.latency.space(now, inFlight)', '50_000'),
  mutant(
    'clients do not take turns',
    BURST,
    'replica/src/core/parts/inbox/queue.ts',
    'lanes.add(lane)',
    'new Set([lane, ...lanes])',
  ),
  {
    ...mutant('primary takes every delay for overload', ERRATIC, WINDOW, 'this.#affordable - inFlight', '0'),
    seeds: 5,
  },
  mutant(
    'writes that wait for a slice do not take turns',
    'burst-is-applied-in-slices',
    'replica/src/core/parts/inbox/queue.ts',
    'this.waiting[lane.reason].pass(lane)',
    '',
  ),
  {
    ...mutant(
      'every renewal waits for its batch',
      'quiet-clients-share-records',
      'replica/src/core/parts/writes/shared-renewals.ts',
      'renewer.slackMs(key, now)',
      'Infinity',
    ),
    rule: 'K1',
  },
  mutant('clerk sheds a burst', BURST, SHEDDER, 'const begins = ', 'const begins = queued > 0 || '),
  mutant('clerk sheds no load', TEN_TIMES, SHEDDER, 'const begins = ', 'const begins = false && '),
  mutant(
    'window of a clerk is fixed',
    TEN_TIMES,
    'clerk/src/client/writes/sender.ts',
    'this.#congestion.space(now, this.#cursor - window.firstIncomplete)',
    'Infinity',
  ),
  mutant(
    'renewal waits in the queue of its clerk',
    TEN_TIMES,
    'clerk/src/client/writes/sessions.ts',
    'return this.#forRenewal()',
    'return this.usual',
  ),
  mutant(
    'renewal waits in the queue of the primary',
    'renewal-arrives-behind-a-hundred-clients',
    INBOX,
    'leadingRenewals(this.#s.rules, m, 1) > 0',
    'false',
  ),
  mutant(
    'renewal waits for admitted writes',
    ADMITTED,
    INBOX,
    'urgent.lanes === 0 || ',
    'urgent.lanes === 0 || this.#queue.waiting.window.lanes > 0 || ',
  ),
  {
    ...mutant('a burst enters the log before its cost is known', ADMITTED, PRIMARY, ' || this.#isAhead', ''),
    seeds: 3,
  },
  mutant(
    'registration waits for admitted writes',
    ADMITTED,
    INBOX,
    "return m.kind !== 'requests' || ",
    "return m.kind === 'register' ? 'window' : m.kind !== 'requests' || ",
  ),
]
