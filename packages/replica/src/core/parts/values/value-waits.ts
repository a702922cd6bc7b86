// Connects the loader of large values to a running core (PROTOCOL 7 V3): to the other replicas, and to the passing of time.
import type { Millis } from '@coppice/protocol'
import type { NamedValue } from '../../journal/values/ports.ts'
import type { Services } from '../../services/services.ts'
import { VALUES } from '../../tuning.ts'
import type { BlockFetcher } from '../history/block-fetcher.ts'
import type { LoadAhead } from '../writes/load-ahead.ts'
import { UpcomingValues } from './upcoming-values.ts'

type Needs = Pick<Services, 'due' | 'recovered' | 'rules' | 'step'>

const ADVICE = '"coppice doctor" names its key. If all members wait, the group needs "coppice recover"'

export class ValueWaits {
  readonly #s: Needs
  readonly #ahead: LoadAhead
  #retryAt: Millis = -Infinity
  #reported: NamedValue | undefined

  constructor(s: Needs, fetcher: BlockFetcher, ahead: LoadAhead) {
    this.#s = s
    this.#ahead = ahead
    const { values } = s.recovered.changes
    if (values === undefined) return
    const upcoming = new UpcomingValues(s)
    values.job.upcoming = () => upcoming.take()
    values.loader.connect((value, then) => {
      const tail = values.job.tailOf(value)
      const reply = tail === undefined ? undefined : { index: s.recovered.changes.index, tail }
      fetcher.fetchValue(value, 'allMembers', then, reply)
    })
    // The replay of the log may have stopped at a damaged value.
    values.job.retry()
  }

  onHealth(): void {
    const { due, recovered, step } = this.#s
    const { index, values } = recovered.changes
    if (values === undefined) return
    if (this.#ahead.isIdle && !due.isBehind) values.loader.ahead.age()
    const { stuckOn } = values.job
    if (stuckOn === undefined || step.now < this.#retryAt) return
    // Events are read by callers who may not see every key.
    const reason = `no server has an intact copy of a value of version ${stuckOn.version}. ${ADVICE}`
    if (stuckOn !== this.#reported) step.event('entryWaits', { index, reason })
    this.#reported = stuckOn
    this.#retryAt = step.now + VALUES.lostRetryMs
    values.job.retry()
  }
}
