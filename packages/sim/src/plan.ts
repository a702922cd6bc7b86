// Everything a run's seed decides before it begins: the machines, their speeds, how messages
// travel, which faults may happen.
import { DEFAULT_ELECTION, FRAGMENT_BYTES, NEW_GROUP_PARAMS } from '@coppice/protocol'
import type { ElectionParams, Params } from '@coppice/protocol'
import type { PassMode } from './kernel/by-value.js'
import type { Prng } from './kernel/prng.js'
import { QUICK_AFFINITY } from './zones.js'

/** What the nemesis may do. */
export const FAULTS = [
  'crashReplica',
  'crashPrimary',
  'crashConfig',
  'crashLeader',
  'crashPrimaryAndLeader',
  'crashAll',
  'crashAllReplicas',
  'killControllerInAttempt',
  'crashMemberInAttempt',
  'pause',
  'pausePrimary',
  'partitionOneWay',
  'partitionTwoWay',
  'isolatePrimary',
  'isolateLeader',
  'loss',
  'duplication',
  'slowNetwork',
  'clockRate',
  'wallJump',
  'slowDisk',
  'hangDisk',
  'hangPrimaryDisk',
  'wipe',
  'retireSpare',
  'resetLink',
  'crashClient',
  'pauseClient',
  'reconfigure',
  'handover',
  'twoOperators',
  'leave',
  'killControllerInDrain',
  'crashPrimaryInDrain',
  'crashTargetInDrain',
  'replaceConfig',
  'replaceLeader',
  'twoConfigOperators',
  'crashInConfigChange',
  'wipeConfig',
  'fullDisk',
] as const
/** One of them. */
export type Fault = (typeof FAULTS)[number]

/** Everything a seed decides before a run begins. */
export interface Plan {
  readonly configServers: number
  readonly wanted: number
  readonly spares: number
  readonly clients: number
  readonly params: Params
  readonly election: ElectionParams
  readonly passMode: PassMode
  readonly poison: boolean
  readonly fifo: boolean
  readonly acrossRestarts: boolean
  readonly latencyMs: number
  readonly diskMs: number
  readonly snapshotEveryBytes: number
  readonly minLogBytesKept: number
  /** Faults happen from here on, … */
  readonly faultsFromMs: number
  /** … and until here, when everything heals. */
  readonly healMs: number
  /** Mean time between faults. */
  readonly faultEveryMs: number
  readonly faults: readonly Fault[]
  /**
   * The config service hears at once when a replica's process has ended; and now and then of one that only
   * stands still, as a proxy in front of it would say.
   */
  readonly endsHeard: boolean
  /**
   * The group is one of several of its servers, and rests as soon as nothing happens; another one is heard of
   * each process.
   */
  readonly rests: boolean
  /** The group is the first one of its servers, and quiesces as soon as it has no work. */
  readonly idles: boolean
  /** Pause between the calls of one client, ms. */
  readonly thinkMs: number
  /** How likely it is a long silence instead: sessions expire only when nobody uses them. */
  readonly silences: number
  readonly keys: number
  readonly bank: boolean
  readonly locks: boolean
  readonly cache: boolean
  readonly txns: boolean
  /** Copies of a value are edited apart and merged; the group changes to the version that can. */
  readonly merges: boolean
  /** Clients read the store as it was, and compare with what they have written. */
  readonly past: boolean
  /** Whether clients use the etcd operations. */
  readonly etcd: boolean
  /** Clients add to numbers; the group changes to the version that can. */
  readonly counts: boolean
  /** Clients watch keys; what each is told is compared with the committed log. */
  readonly watchers: boolean
  /** Bytes of changes that replicas keep for them, and of what keys were before. */
  readonly changeLogBytes: number
  /** Keys with a ttl, sessions, idempotency keys. */
  readonly endings: boolean
  /** Somebody compares the states of all members at one index. */
  readonly verifier: boolean
  /** Clients have tokens, which are revoked while they are used. */
  readonly tokens: boolean
  /**
   * Replicas and clients stand in zones, most load comes from one of them, now from this and now
   * from that, and the primary follows.
   */
  readonly zoned: boolean
  /**
   * What runs: the newest programs; `mixed`: at each start one that speaks this or that version of
   * the protocol, never older than before; `oldAtFirst`: each server's first process is old.
   */
  readonly programs: 'newest' | 'mixed' | 'oldAtFirst'
  /**
   * Machines sleep, and their monotonic clocks stand still: those of `clients`, or of all, and wall
   * clocks tell of it afterwards; `untold`: those of all, and nothing tells.
   */
  readonly sleeps: 'none' | 'clients' | 'all' | 'untold'
  /** Wall clocks are wrong by less than this, replicas know it, and clients ask them what time it is. */
  readonly clockErrorMs?: number | undefined
  /** Client connections use the production framing with this fragment size; undefined: they carry whole messages. */
  readonly fragmentBytes?: number | undefined
  /** A client begins bursts of writes of every kind and size, and checks their order. */
  readonly orderedWrites?: boolean | undefined
}

/** Bound of I10: what is pending when everything is healed is answered within this, ms. */
export const ANSWER_BOUND_MS = 15_000

export function planOf(random: Prng): Plan {
  const faults = FAULTS.filter(() => random.chance(0.6))
  const passMode: PassMode = random.chance(0.08) ? 'codec' : random.chance(0.2) ? 'freeze' : 'share'
  const params: Params = {
    ...NEW_GROUP_PARAMS,
    leaseReads: random.chance(0.88),
    clerkTtlMs: random.chance(0.3) ? 2_500 : NEW_GROUP_PARAMS.clerkTtlMs,
  }
  const plan = {
    configServers: 3,
    wanted: 3,
    spares: random.chance(0.6) ? 1 : 2,
    clients: 3 + random.int(3),
    params,
    election: DEFAULT_ELECTION,
    passMode,
    poison: random.chance(0.3),
    fifo: random.chance(0.5),
    acrossRestarts: random.chance(0.3),
    latencyMs: random.pick([0.15, 0.4, 1, 2.5]),
    diskMs: random.pick([0.3, 0.8, 2.5]),
    snapshotEveryBytes: random.pick([1_500, 6_000, 40_000]),
    minLogBytesKept: random.pick([0, 2_000, 64_000]),
    faultsFromMs: random.between(1_200, 2_500),
    healMs: random.between(5_500, 10_000),
    faultEveryMs: random.pick([350, 800, 1_600]),
    faults: faults.length === 0 ? FAULTS : faults,
    thinkMs: random.pick([20, 50, 100]),
    silences: 0.01,
    keys: 2 + random.int(4),
    bank: random.chance(0.1),
    locks: random.chance(0.08),
    cache: random.chance(0.1),
  }
  // By what was drawn already, so that the runs of older seeds stay what they were.
  const endsHeard = plan.healMs % 1 < 0.6
  const zoned = random.chance(0.2)
  const txns = random.chance(0.15)
  const watchers = random.chance(0.4)
  const changeLogBytes = random.pick([3_000, 20_000, 1_000_000])
  const endings = random.chance(0.12)
  const verifier = random.chance(0.3)
  const programs = random.chance(0.25) ? 'mixed' : 'newest'
  const sleeps = random.chance(0.3) ? random.pick(['clients', 'all', 'untold'] as const) : 'none'
  const tokens = random.chance(0.12)
  // While somebody has an older program nothing is merged.
  const merges = random.chance(0.15) && programs === 'newest'
  const past = random.chance(0.2)
  const counts = random.chance(0.15) && programs === 'newest'
  // Older programs tell no time, and a sleep that no clock tells of is beyond every bound.
  const tellsTime = random.chance(0.15) && programs === 'newest' && sleeps !== 'untold'
  const clockErrorMs = tellsTime ? random.pick([100, 1_000]) : undefined
  // Beside others a group runs on newer programs only.
  const rests = plan.faultsFromMs % 1 < 0.25 && programs === 'newest'
  const orderedWrites = random.chance(0.25)
  const fragmentBytes = random.chance(orderedWrites ? 0.7 : 0.15)
    ? random.pick([100, 300, 1_000, FRAGMENT_BYTES])
    : undefined
  // What no clock can tell is told by no lease: who runs where that happens reads without them.
  const leaseReads = params.leaseReads && sleeps !== 'untold'
  return {
    ...plan,
    endsHeard,
    rests,
    idles: plan.faultsFromMs % 1 >= 0.75,
    zoned,
    txns,
    merges,
    past,
    // Derived from other choices, so that the seeds without it keep their runs.
    etcd: past && programs === 'newest' && !merges,
    counts,
    watchers,
    changeLogBytes,
    endings,
    verifier,
    tokens,
    programs,
    sleeps,
    clockErrorMs,
    orderedWrites,
    fragmentBytes,
    params: { ...params, leaseReads, ...(zoned ? { affinity: QUICK_AFFINITY } : {}) },
  }
}
