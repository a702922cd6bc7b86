// Gives each attempt an epoch number of its own, even if the register was rolled back (PROTOCOL 2.1). Logs are compared
// by their epochs, so two histories with the same numbers could be mistaken for one.
import type { Ballot, ConfigState, Epoch } from '@coppice/protocol'
import type { AttemptEnv } from './attempt.ts'

/** Fewer than this many numbers are skipped at once. */
const SKIPPED_EPOCHS = 1_000

export function checkpointOf(epoch: Epoch, { round, node }: Ballot): string {
  return `e${epoch}-b${round}-${node.slice(0, 32)}`
}

/** The next attempt takes the number after this one. */
export function highestEpoch(env: AttemptEnv, s: ConfigState): Epoch {
  const promised = s.servers.map(({ id }) => env.detector.report(id)?.sealedFor ?? 0)
  // M5: the last digits of a round are random.
  const skipped = mayBeginFork(env, s) ? env.ballot.round % SKIPPED_EPOCHS : 0
  return Math.max(s.reservedEpoch, s.epoch + skipped, ...promised)
}

/** Whether this leader's first epoch continues from a restarted member, while a replica that may know better is absent. */
export function mayBeginFork({ ballot, detector, now }: AttemptEnv, s: ConfigState): boolean {
  return (
    s.checkpointId !== checkpointOf(s.epoch, ballot) &&
    s.members.some((id) => detector.report(id)?.restarted === true) &&
    s.servers.some(({ id }) => !detector.alive(now, id) && s.history.some(({ members }) => members.includes(id)))
  )
}
