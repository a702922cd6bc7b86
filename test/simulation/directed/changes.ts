// Scenarios about reconfigurations. Some are requested by an operator, in some the config leader is killed at a
// particular step, and some overtake each other.
import { at, backupOf, cutOff, moveAway, START_MS, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

const STAGES = ['reserve', 'prepare', 'drain', 'seal', 'enter', 'relinquish', 'activate'] as const

const leaderDies = STAGES.map((stage) =>
  scenario(`leader-dies-at-${stage}`, (c) => {
    let killed = false
    c.onEvent = (node, name, fields) => {
      if (killed || name !== 'attemptStep' || fields['step'] !== stage || c.kernel.now < START_MS) return
      killed = true
      c.kernel.after(c.random.between(0, 4), () => {
        const leader = c.configs.find((h) => h.id === node)
        leader?.crash()
        c.kernel.after(c.random.between(100, 2_500), () => leader?.start())
      })
    }
    c.kernel.at(START_MS, () => moveAway(c))
  }),
)

/**
 * A scenario in which a spare is copying the state, and either the spare or its source crashes. The crashed host
 * restarts a while later.
 */
const learningDies = (name: string, which: 'source' | 'learner'): Scenario =>
  scenario(
    name,
    (c) => {
      let died = false
      c.onEvent = (node, event, fields) => {
        if (died || event !== 'transferBegun' || fields['how'] !== 'learn' || c.kernel.now < START_MS) return
        died = true
        const id = which === 'source' ? fields['source'] : node
        const host = c.replicas.find((r) => r.id === id)
        c.kernel.after(c.random.between(1, 20), () => host?.crash())
        c.kernel.after(c.random.between(500, 3_000), () => host?.start())
      }
      c.kernel.at(START_MS, () => moveAway(c))
    },
    { spares: 2 },
  )

export const CHANGE_SCENARIOS: readonly Scenario[] = [
  learningDies('source-of-a-learner-dies', 'source'),
  learningDies('learner-dies', 'learner'),
  // One member is left, and a spare copies its state. The other members return during or after the copy.
  scenario(
    'spare-copies-the-last-member',
    (c) => {
      c.kernel.at(START_MS, () => {
        const [, ...others] = c.random.shuffle(c.oracle.registers.newest?.members ?? [])
        for (const host of c.replicas.filter(({ id }) => others.includes(id))) {
          host.crash()
          c.kernel.after(c.random.between(4_000, 8_000), () => host.start())
        }
      })
    },
    { spares: 1 },
  ),
  at('operator-moves-the-group', (c) => moveAway(c), { spares: 2 }),
  ...leaderDies,
  // The members are sealed, and then every config server dies. The next leader must complete the change automatically.
  scenario('sealed-and-then-no-leader', (c, n) => {
    let done = false
    c.onEvent = (_node, name) => {
      if (done || name !== 'sealed' || c.kernel.now < START_MS) return
      done = true
      c.kernel.after(0, () => {
        for (const host of c.configs) n.crash(host)
      })
    }
    c.kernel.at(START_MS, () => moveAway(c))
  }),
  // Reconfigurations follow each other quickly, and their messages arrive twice and late.
  scenario(
    'late-duplicates-of-attempts',
    (c, n) => {
      c.network.duplication = 0.5
      for (let time = START_MS; time < 8_500; time += 500) c.kernel.at(time, () => n.inject('reconfigure'))
      c.kernel.at(START_MS, () => (c.network.slowness = 12))
    },
    { fifo: false, acrossRestarts: true, spares: 2 },
  ),
  // Found by seed 90. A reconfiguration made one member enter a new epoch, and was then abandoned because another
  // member lost its disk. The primary was partitioned and learned nothing of this. The member that entered the new
  // epoch can no longer acknowledge entries of the running epoch. That member is still healthy, so the config leader
  // must include it in a new epoch instead of treating it as failed.
  scenario(
    'half-entered-attempt-and-a-lost-disk',
    (c) => {
      let done = false
      c.onEvent = (_node, name) => {
        if (done || name !== 'entered' || c.kernel.now < START_MS) return
        done = true
        const lost = c.replicas.find((r) => r !== c.primary && r.store.meta.epoch < 2)
        c.kernel.after(0, () => lost?.wipe())
        c.kernel.after(2_500, () => lost?.start())
      }
      c.kernel.at(START_MS, () => {
        if (c.primary !== undefined) cutOff(c, [c.primary.id])
        c.kernel.after(2_500, () => c.network.healAll())
        const backup = backupOf(c)
        if (backup !== undefined) backup.disk.slowness = 40
      })
    },
    { spares: 0 },
  ),
  // Found by seed 2736. A reconfiguration asked the primary, whose log was the longest, to truncate its log. Then the
  // config leader died. The truncation became durable only after the next leader had seen the longer log, so that
  // leader mistook the truncation for data loss. The group cannot do without the primary, because another member has
  // lost its disk.
  scenario(
    'ordered-cut-outlives-its-leader',
    (c) => {
      let cutting = false
      c.onEvent = (_node, name, fields) => {
        if (cutting || name !== 'transferBegun' || fields['how'] !== 'truncate') return
        cutting = true
        const { leader } = c
        c.kernel.after(0, () => leader?.crash())
        c.kernel.after(1_500, () => leader?.start())
      }
      c.kernel.at(START_MS, () => {
        const { primary } = c
        const [near, gone] = c.replicas.filter((r) => r !== primary)
        if (primary === undefined || near === undefined || gone === undefined) return
        c.network.block(primary.id, near.id)
        gone.wipe()
        // Make the primary's disk hang. The primary's reply to SEAL then arrives too late for its log to become the
        // source of the next epoch, and its log truncation becomes durable even later.
        c.kernel.after(400, () => (primary.disk.hanging = true))
        c.kernel.after(5_000, () => primary.disk.release())
        c.kernel.after(6_000, () => c.network.healAll())
        c.kernel.after(6_000, () => gone.start())
      })
    },
    { spares: 0, healMs: 12_000 },
  ),
]
