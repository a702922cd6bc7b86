// Sends a request of the dashboard to a member of the group, and follows a failover as a client does.
import { within } from '@coppice/protocol'
import { systemClock } from '@coppice/runtime'

/** A member that has not answered within this many ms must show that its process runs, and do so again after each. */
const CHECK_MS = 400
const UNAVAILABLE = 503

/** The requests to one member. */
export interface Member<Answer> {
  ask(): Promise<Answer>
  /** Resolves once the member's process has responded. */
  ping(): Promise<unknown>
}

/**
 * Asks the members in turn, until one answers. The next is asked as soon as one fails, cannot serve or stands still, but
 * not because it has much to do. A member that was passed over may still execute the request, and its answer counts.
 * If all fail, the result is that of the last one to do so. `members` must not be empty.
 */
export function askAnyMember<Answer extends { readonly status: number }>(
  members: readonly Member<Answer>[],
): Promise<Answer> {
  return new Promise((resolve) => {
    let isAnswered = false
    let failures = 0
    const askInTurn = async (): Promise<void> => {
      for (const member of members) {
        if (isAnswered) return
        const asked = member.ask()
        const onEnd = (hasServed: boolean): void => {
          if (isAnswered) return
          isAnswered = hasServed || ++failures === members.length
          if (isAnswered) resolve(asked)
        }
        const ended = asked.then(
          ({ status }) => onEnd(status !== UNAVAILABLE),
          () => onEnd(false),
        )
        await untilEndedOrSilent(ended, member)
      }
    }
    void askInTurn()
  })
}

async function untilEndedOrSilent(ended: Promise<void>, member: Member<unknown>): Promise<void> {
  const hasEnded = ended.then(() => true)
  while ((await within(systemClock, CHECK_MS, hasEnded)) !== true) {
    const responds = member.ping().then(
      () => true,
      () => false,
    )
    if ((await within(systemClock, CHECK_MS, Promise.race([responds, hasEnded]))) !== true) return
  }
}
