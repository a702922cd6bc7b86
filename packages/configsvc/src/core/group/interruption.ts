// Decides whether events have overtaken a running attempt (PROTOCOL 2), so that another plan is better.
import { timeoutsOf } from '@coppice/protocol'
import type { AttemptEnv, AttemptPlan } from '../attempt/attempt.ts'
import { delayOf } from '../liveness/lag.ts'
import type { Situation } from './plan.ts'
import { moreUrgent } from './planner.ts'
import { failoverTrigger, fewestAfterFailover, leavers, membersLeft, membersWithout, type Trigger } from './triggers.ts'

/** Must be called when the attempt begins. */
export function interruptionOf(plan: AttemptPlan, situation: () => Situation): AttemptEnv['interrupted'] {
  const { detector, slow } = situation()
  const { judge } = detector
  const before = leavers(judge.chosen, detector, judge.now)
  // A member that starts to shut down interrupts the attempt too, because it will not wait long before it exits.
  const interrupted = (): string | undefined => {
    const trigger = failoverTrigger(judge.chosen, detector, judge.now)
    if (plan.bySpares === true) return enoughAgain(trigger)
    if (plan.byTimeout === true) return trigger === undefined ? 'the members respond again' : undefined
    return trigger?.detail ?? leftMeanwhile() ?? moreUrgent(situation(), plan)?.plan?.detail ?? cured()
  }
  const enoughAgain = (trigger: Trigger | undefined): string | undefined => {
    if (situation().admin !== undefined) return 'an operator requested another change'
    const left = trigger === undefined ? judge.chosen.members : membersLeft(judge.chosen, detector, trigger)
    return left.length < fewestAfterFailover(judge.chosen) ? undefined : `${left.join(', ')} are healthy again`
  }
  const leftMeanwhile = (): string | undefined => {
    const gone = leavers(judge.chosen, detector, judge.now)
    const news = gone.filter((id) => !before.includes(id))
    if (news.length === 0 || membersWithout(judge.chosen, detector, judge.now, gone) === undefined) return undefined
    return `${news.join(', ')} ${news.length === 1 ? 'goes' : 'go'} down`
  }
  // S4: a member that is merely excused is not cured, because the attempt's own load may be its excuse.
  const cured = (): string | undefined => {
    for (const [id, fault] of plan.removes ?? []) {
      if (fault !== 'slow' || slow.servers.some((server) => server.id === id)) continue
      if (delayOf(detector, id) < timeoutsOf(judge.chosen).slowMs) return `${id} keeps pace again`
    }
    return undefined
  }
  return interrupted
}
