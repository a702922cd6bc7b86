// The table of host failures during reconfigurations. In each kind of reconfiguration, each participating host fails
// before and after each protocol message (each arrow, see arrows.ts). The failed host stays down until all faults end,
// and the group must recover automatically without it. All invariants are checked, as in every scenario.
import type { NodeId } from '@coppice/protocol'
import { type Host, ReplicaHost, check } from '@coppice/sim/internal/kit'
import { cutOff } from '../kit/scenario.ts'
import { ARROWS } from './arrows.ts'
import type { Arrow } from './arrows.ts'
import { KINDS, reaches, VICTIMS, victimOf } from './kinds.ts'
import type { Kind, Victim } from './kinds.ts'
import { watchedChange } from './watched-change.ts'
import type { Change, WatchedChange } from './watched-change.ts'
import type { Passing } from './wire.ts'

/**
 * The moments at which a host can fail, relative to one message. `unsent`: the message is about to be sent. `sent`: the
 * message is in flight. `arrived`: the message has arrived, and its effect may or may not be durable. `done`: the reply
 * is about to be sent.
 */
const MOMENTS = ['unsent', 'sent', 'arrived', 'done'] as const
/** The moment at which the host fails, relative to one message of the reconfiguration. */
export type Moment = (typeof MOMENTS)[number]

/**
 * The ways in which a host fails. `returns` means that the primary whose death started a failover comes back at that
 * moment.
 */
const FALLS = ['dies', 'dies with the controller', 'is cut off', 'loses its disk', 'returns'] as const
/** One way in which a host fails. */
export type Fall = (typeof FALLS)[number]

/** A scenario in which one host fails at one message of one kind of reconfiguration. */
export interface Death extends WatchedChange {
  readonly victim: Victim
  readonly arrow: Arrow
  readonly moment: Moment
  readonly fall: Fall
}

/**
 * A failed host returns after this many ms in two cases: if the group would otherwise have fewer than minReplicas
 * members, or if the host lost its disk.
 */
const AWAY_MS = 700

/** The scenarios for the failure of every host at every message of every kind of reconfiguration. */
export const DEATHS: readonly Death[] = KINDS.flatMap((kind) =>
  VICTIMS.flatMap((victim) =>
    ARROWS.filter((arrow) => !kind.without.includes(arrow)).flatMap((arrow) =>
      MOMENTS.flatMap((moment) =>
        FALLS.filter((fall) => falls(kind, victim, fall)).map((fall) => death(kind, victim, arrow, moment, fall)),
      ),
    ),
  ),
)

/**
 * Whether this combination is tested. In a failover, the group has already lost the one host that it can spare: the old
 * primary is dead, and no further disk may be lost.
 */
function falls({ name }: Kind, victim: Victim, fall: Fall): boolean {
  if (name === 'failover' && victim === 'oldPrimary') return fall === 'returns'
  if (fall === 'returns') return false
  if (victim === 'controller') return fall === 'dies' || fall === 'is cut off'
  return fall !== 'loses its disk' || name !== 'failover'
}

function death(kind: Kind, victim: Victim, arrow: Arrow, moment: Moment, fall: Fall): Death {
  const script = watchedChange(`${kind.name}: ${victim} ${fall} at ${arrow}, ${moment}`, kind, (change) => {
    let fallen = false
    return (passing) => {
      if (fallen || !isMoment(change, passing, arrow, moment, victim)) return undefined
      fallen = true
      const id = victimOf(victim, change)
      const host = change.c.hosts.find((h) => h.id === id)
      check(host !== undefined, 'scenario', () => `there is no ${victim} at ${arrow}`)
      bringDown(change, host!, fall)
      change.happened()
      return undefined
    }
  })
  return { ...script, victim, arrow, moment, fall }
}

/**
 * Whether the host `victim` must fail at this message. A step's message may go to several hosts. If the victim is one
 * of them, only the victim's copy counts; otherwise any copy does.
 */
function isMoment(
  change: Change,
  { seen, from, to, message }: Passing,
  arrow: Arrow,
  moment: Moment,
  victim: Victim,
): boolean {
  const { arrows } = change
  const is = arrows.arrowOf(message) === arrow
  if (moment === 'done' ? !(seen === 'leaving' && arrows.answers(arrow, message)) : !(is && seen === SEEN[moment]))
    return false
  const id = victimOf(victim, change)
  if (id === undefined || !isAlive(change, id) || !reaches(arrow, id, change)) return true
  return id === (moment === 'done' ? from : to)
}
const SEEN = { unsent: 'leaving', sent: 'inFlight', arrived: 'arrived' } as const

function isAlive({ c }: Change, id: NodeId): boolean {
  return c.hosts.some((h) => h.id === id && h.alive)
}

function bringDown({ c, kind }: Change, host: Host, fall: Fall): void {
  const comesBack = kind.name === 'failover' && host instanceof ReplicaHost
  switch (fall) {
    case 'dies':
    case 'dies with the controller':
      host.crash()
      if (fall !== 'dies') c.leader?.crash()
      if (comesBack) c.kernel.after(AWAY_MS, () => host.start())
      return
    case 'is cut off':
      cutOff(c, [host.id])
      if (comesBack) c.kernel.after(AWAY_MS, () => c.network.healAll())
      return
    case 'loses its disk':
      c.replicas.find((r) => r === host)?.wipe()
      c.kernel.after(AWAY_MS, () => host.start())
      return
    case 'returns':
      host.start()
      return
  }
}
