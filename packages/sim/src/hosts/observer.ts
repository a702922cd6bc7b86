// What simulated servers tell the oracle of their run.
import type { Oracle } from '../oracle/oracle.ts'

type ConfigHooks = 'accepted' | 'sentByConfig'
type ReplicaHooks = 'durable' | 'loaded' | 'proposed' | 'replied' | 'sentByReplica' | 'stepped'
type MachineHooks = 'answered' | 'applied' | 'changed'

export interface HostObserver extends Pick<Oracle, ConfigHooks | ReplicaHooks | MachineHooks | 'stores'> {
  readonly acceptors: Pick<Oracle['acceptors'], 'sent' | 'written'>
  readonly registers: Pick<Oracle['registers'], 'learned' | 'newest'>
  readonly times: Pick<Oracle['times'], 'stoodStill'>
}

/** Returns an observer that has only these hooks, for runs in which a group may have several histories. */
export function observerOf(hooks: Partial<HostObserver>): HostObserver {
  const ignore = (): void => undefined
  return {
    ...{ accepted: ignore, sentByConfig: ignore, answered: ignore, applied: ignore, changed: ignore },
    ...{ durable: ignore, loaded: ignore, proposed: ignore, replied: ignore, sentByReplica: ignore, stepped: ignore },
    stores: new Map(),
    acceptors: { sent: ignore, written: ignore },
    registers: { learned: ignore, newest: undefined },
    times: { stoodStill: false },
    ...hooks,
  }
}
