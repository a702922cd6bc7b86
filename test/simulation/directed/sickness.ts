// Draws sickness at random (PROTOCOL 2.8): any set of servers gets any mix of faults, and then another set does. The
// oracle knows only who is sick, the epochs that were chosen, and the latency of one client (I17, I18).
import type { NodeId } from '@coppice/protocol'
import { type ConfigHost, type ReplicaHost, Prng } from '@coppice/sim/internal/kit'
import { checkOnlySickRemoved } from '../kit/progress.ts'
import type { Script } from '../kit/script.ts'
import type { Scenario } from '../kit/scenario.ts'
import { repeat, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

/** The time in which latency must return to normal. It covers a saturated primary, and spares that are sick too. */
const RECOVERY_MS = 60_000
/** A server may still be removed for this long after its cure. */
const GRACE_MS = 6_000
const WRITE_EVERY_MS = 100
const VALUE_BYTES = 400

/** Makes a host sick, and returns the cure. */
type Fault = (s: Script, host: ReplicaHost | ConfigHost, random: Prng) => () => void

function until(faults: Map<string, number>, id: NodeId, value: number): () => void {
  faults.set(id, value)
  return () => faults.delete(id)
}

const FAULTS: Readonly<Record<string, Fault>> = {
  delay: ({ c }, { id }, random) => until(c.network.delayByHost, id, random.between(50, 250)),
  loss: ({ c }, { id }, random) => until(c.network.packetLossByHost, id, random.between(0.1, 0.3)),
  bandwidth: ({ c }, { id }, random) => until(c.network.bytesPerMsByHost, id, VALUE_BYTES / random.between(60, 90)),
  stalls: (s, host, random) => repeat(s, random.between(400, 800), () => host.pause(random.between(150, 400), false)),
  disk: (_s, { disk }, random) => {
    disk.slowness = random.between(150, 400)
    return () => (disk.slowness = 1)
  },
}

/** A phase that is not drawn: one member gets one fault, and may also wait for its machine. */
export interface Phase {
  readonly role: 'primary' | 'backup'
  readonly fault: string
  readonly blocks?: boolean
}

/** Returns the sequence of sicknesses of one seed. With `directed`, the seed decides only the layout and the severity. */
export function randomSickness(seed: number, directed?: readonly Phase[]): Scenario {
  const shape = new Prng(seed)
  const plan = {
    wanted: shape.pick([3, 3, 5]),
    spares: shape.int(3),
    zoned: false,
    idles: true,
    endsHeard: true,
    healMs: 300_000,
  }
  const body = (s: Script): Promise<void> => {
    // In every tenth run, the members' machines are busy with short calls throughout.
    if (seed % 10 === 7) repeat(s, 430, () => s.members.forEach((member) => member.waitForMachine(1)))
    return play(s, s.c.random.fork(), directed)
  }
  return untilDone(`sickness-${seed}`, body, plan)
}

async function play(s: Script, random: Prng, directed: readonly Phase[] | undefined): Promise<void> {
  const { kernel, network, configs, replicas, plan, trace } = s.c
  const writer = new SteadyWriter(s, WRITE_EVERY_MS, VALUE_BYTES)
  const sickUntil = new Map<NodeId, number>()
  let checked = 0
  repeat(s, 250, () => {
    const sick = [...sickUntil].flatMap(([id, at]) => (kernel.now < at + GRACE_MS ? [id] : []))
    const history = writer.history.filter(({ epoch }) => epoch >= checked)
    checkOnlySickRemoved(history, sick)
    checked = history.at(-1)!.epoch
  })
  for (const phase of directed ?? Array.from({ length: 1 + random.int(3) }, () => undefined)) {
    const part = random.between(0.1, 0.4)
    const sick = [...replicas, ...configs].filter((host) =>
      phase === undefined ? random.chance(part) : host === s.members[phase.role === 'primary' ? 0 : 1],
    )
    const cures = sick.flatMap((host) => {
      const first = phase?.fault ?? random.pick(Object.keys(FAULTS))
      const names = Object.keys(FAULTS).filter((name) => name === first || (phase === undefined && random.chance(0.15)))
      if (trace.enabled) trace.line(kernel.now, host.id, `** sick: ${names.join(', ')}`)
      s.c.onEvent?.(host.id, 'sick', { role: roleOf(s, host), names })
      sickUntil.set(host.id, Infinity)
      return names.map((name) => FAULTS[name]!(s, host, random))
    })
    // A machine that blocks is no sickness, and must cost nobody its place.
    if (phase === undefined ? random.chance(0.3) : phase.blocks === true) {
      const member = phase === undefined ? random.pick(s.members) : s.members.find((each) => sick.includes(each))!
      const ms = random.between(200, 3_000)
      s.c.onEvent?.(member.id, 'machineBlocks', { role: roleOf(s, member), ms })
      member.waitForMachine(ms)
    }
    const isWell = (host: ReplicaHost | ConfigHost): boolean => !sick.includes(host)
    const canRecover = (): boolean =>
      s.members.filter(isWell).length > plan.wanted / 2 && configs.filter(isWell).length > configs.length / 2
    // A member that was sick in the phase before may be on its way out.
    const isConvalescent = s.members.some((host) => isWell(host) && sickUntil.has(host.id))
    if (isConvalescent || !canRecover()) await s.sleep(GRACE_MS)
    if (canRecover()) await writer.checkRecovers(RECOVERY_MS)
    for (const { id } of sick) sickUntil.set(id, network.bytesPerMsByHost.has(id) ? network.drainedAt(id) : kernel.now)
    for (const cure of cures) cure()
  }
}

function roleOf({ members }: Script, host: ReplicaHost | ConfigHost): string {
  if (host.role === 'config') return 'config'
  if (host === members[0]) return 'primary'
  return members.some((member) => member === host) ? 'backup' : 'spare'
}
