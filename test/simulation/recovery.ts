// Simulates `coppice recover` (PROTOCOL P8). A cluster runs under random faults until all hosts but one are destroyed.
// A second cluster is rebuilt from the survivor's disks. The second cluster's reads are checked against the first
// cluster's history.
import { DEFAULT_GROUP, NEW_GROUP_PARAMS } from '@coppice/protocol'
import type { Epoch, Index } from '@coppice/protocol'
import { claimOf, firstIndexAbove, type SurvivorClaim } from '@coppice/replica'
import { checkHistory, type Operation, runSeed, type RunResult } from '@coppice/sim'
import { type Cluster, type SimPorts, type StoreContent, Prng, check, type Workload } from '@coppice/sim/internal/kit'
import { found, stateIn } from './kit/rebuild.ts'
import { scripted, type Script } from './kit/script.ts'

/** The outcome of one simulated recovery. */
export interface RecoveryResult {
  readonly violation: RunResult['violation']
  readonly standing: SurvivorClaim['standing'] | undefined
  /**
   * Whether `coppice recover` found the survivor's log complete for every epoch that ran. If so, the recovered cluster
   * must have every acknowledged write.
   */
  readonly lossless: boolean
}

/** The survivor's disks, and the facts about the old cluster that only the simulator knows. */
interface Disaster {
  readonly store: StoreContent
  readonly claim: SurvivorClaim
  readonly lastEpoch: Epoch
  readonly highestIndex: Index
  readonly keys: number
  readonly history: readonly Operation[]
}

/**
 * The preferred role of the surviving replica: a member, a former member or a spare. Consecutive seeds take these roles
 * in turn.
 */
const STANDINGS = ['member', 'former', 'member', 'spare'] as const
const RECOVERED_AT_MS = 1_800_000_000_000

/**
 * Runs one seed. As with `runSeed`, a violated invariant is returned in the result and does not reject the promise.
 */
export async function runRecovery(seed: number, ports: SimPorts): Promise<RecoveryResult> {
  const random = new Prng(seed)
  const atMs = random.between(3_500, 9_000)
  const prefer = STANDINGS[seed % STANDINGS.length]!
  let disaster: Disaster | undefined
  const before = await runSeed(seed, {
    ports,
    quick: true,
    plan: { healMs: atMs + 1, spares: 1 },
    scenario: (cluster, nemesis, workload) => {
      nemesis.start()
      // Crash the primary shortly before the disaster, so that a former member exists. Random faults alone seldom keep
      // a member out of its group for long.
      if (prefer === 'former') cluster.kernel.at(atMs - 2_000, () => cluster.primary?.crash())
      cluster.kernel.at(atMs, () => (disaster = survivorOf(cluster, workload, random, prefer)))
    },
  })
  if (disaster === undefined || !before.ok) return { violation: before.violation, standing: undefined, lossless: false }
  const { store, claim, lastEpoch, highestIndex } = disaster
  const lossless = claim.standing === 'member' && claim.completeThrough >= lastEpoch
  const start = firstIndexAbove(store.end, RECOVERED_AT_MS, 0)!
  const verify = async (script: Script): Promise<void> => {
    check(start > highestIndex, 'I12', () => `the new log starts at ${start}, and the old one reached ${highestIndex}`)
    await script.until(() => script.members.length === script.c.plan.wanted)
    // Crash the survivor, so that the reads are served by replicas that copied its state.
    script.c.replicas[0]!.crash()
    if (lossless) await checkNothingLost(script, disaster!)
  }
  const { plan, play } = scripted('recovery', verify, { configServers: 1, params: NEW_GROUP_PARAMS, healMs: 20_000 })
  // Use another seed, so that the new clients do not generate the same nonces as the old ones.
  const after = await runSeed(random.int(2 ** 31), {
    ports,
    quick: true,
    plan,
    scenario: (cluster, nemesis, workload) => {
      found(cluster, stateIn(store, ports.bytes), start, claim.newestEpoch + 1)
      play(cluster, nemesis, workload)
    },
  })
  return { violation: after.violation, standing: claim.standing, lossless }
}

function survivorOf(cluster: Cluster, workload: Workload, random: Prng, prefer: SurvivorClaim['standing']): Disaster {
  const registered = random.pick(cluster.configs).register.accepted.find(({ value }) => value.group === DEFAULT_GROUP)
  const all = cluster.replicas.map(({ store }) => ({ store, claim: claimOf(store.meta, registered?.value.epoch ?? 0) }))
  const preferred = all.filter(({ claim }) => claim.standing === prefer)
  const { store, claim } = random.pick(preferred.length > 0 ? preferred : all)
  return {
    store: store.copy(),
    claim,
    lastEpoch: cluster.oracle.registers.epoch,
    highestIndex: Math.max(...cluster.replicas.map((replica) => replica.store.highestEnd)),
    keys: cluster.plan.keys,
    history: workload.tasks.history.operations(),
  }
}

/** The old cluster's history, followed by a read of every key in the new cluster, must be linearizable. */
async function checkNothingLost(script: Script, { history, keys }: Disaster): Promise<void> {
  const { calls } = script.client('after')
  const all = [...history]
  let place = 2 ** 40
  for (const key of ['n0', 'n1', ...Array.from({ length: keys }, (_, i) => `r${i}`)]) {
    const seen = await calls.get(key, 10_000)
    check(seen !== undefined, 'I10', () => `${key} cannot be read after the recovery`)
    const read = { process: 'after', f: 'read', key: JSON.stringify(key), value: seen!.value, outcome: 'ok' }
    all.push({ ...read, invoked: place++, completed: place++ } as Operation)
  }
  // Remove these reads from the new cluster's history. They are checked with the old cluster's history, whereas the new
  // history assumes that all keys start out unwritten.
  script.w.tasks.history.calls.length = 0
  let budget = 400
  const checked = checkHistory(all, { budget: () => budget-- > 0 })
  check(checked.verdict !== 'illegal', 'I12', () => (checked.verdict === 'illegal' ? checked.message : ''))
  script.c.healNow()
}
