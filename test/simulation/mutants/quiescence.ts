// Mutants of quiescent groups (PROTOCOL 2).
import type { Mutant } from './mutant.ts'

const GROUP = 'configsvc/src/core/group'
const REPORT = 'replica/src/core/parts/health/report.ts'
const LIVENESS = 'configsvc/src/core/liveness'

export const QUIESCENCE_MUTANTS: readonly Mutant[] = [
  {
    name: 'a process does not prove the liveness of its quiescent groups',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/processes.ts`, find: '-Infinity : lastContactAt', replace: '-Infinity : -Infinity' }],
    scenario: 'group-rests-and-loses-its-primary',
    seeds: 1,
  },
  {
    name: 'the leader ignores quiescent groups whose process is silent',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${GROUP}/alarm-clock.ts`, find: 'Math.min(until, this.#silentAt(voucher))', replace: 'Infinity' }],
    scenario: 'group-rests-and-loses-its-primary',
    seeds: 1,
  },
  {
    name: 'a process proves the liveness of a quiescent replica in an active group',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/detector.ts`, find: 'k.doubtedAt ?? Infinity', replace: 'Infinity' }],
    scenario: 'primary-of-a-group-that-rests-ends-alone',
    seeds: 1,
  },
  {
    name: 'a process that has ended speaks for its groups',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/processes.ts`, find: '-Infinity : lastContactAt', replace: '-Infinity : Infinity' }],
    scenario: 'group-rests-and-loses-its-primary',
    seeds: 1,
  },
  {
    name: 'a quiescent first group reports too rarely',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: REPORT,
        find: 'params.failMs / IDLE_REPORTS_PER_FAIL_MS',
        replace: 'params.failMs * 2',
      },
    ],
    scenario: 'idle-cluster-shares-one-heartbeat',
    seeds: 1,
  },
  {
    name: 'an idle config leader sends heartbeats too rarely',
    rule: 'P5',
    edits: [{ file: `${LIVENESS}/idle-pace.ts`, find: '/ HEARTBEATS_PER_TIMEOUT', replace: '* 2' }],
    scenario: 'first-group-quiesces-and-loses-its-primary',
    seeds: 1,
  },
  {
    name: 'a replica does not reply to the heartbeat of an idle leader',
    rule: 'PROTOCOL 2',
    edits: [{ file: REPORT, find: 'from !== this.#leader || ', replace: 'true || ' }],
    scenario: 'idle-cluster-shares-one-heartbeat',
    seeds: 1,
  },
  {
    name: 'an idle replica reports only when it gets a heartbeat',
    rule: 'PROTOCOL 2',
    edits: [{ file: REPORT, find: 'now + this.#intervalMs * (1 + REPORTS.jitter)', replace: 'now + Infinity' }],
    scenario: 'idle-cluster-shares-one-heartbeat',
    seeds: 1,
  },
  {
    name: 'a light load keeps the config leader busy',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/idle-pace.ts`, find: ' || message.knownVersion !== undefined', replace: '' }],
    scenario: 'lightly-loaded-cluster-shares-one-heartbeat',
    seeds: 1,
  },
  {
    name: 'steady writes count as a light load',
    rule: 'PROTOCOL 2',
    edits: [{ file: REPORT, find: ' || this.#timing.isSteady', replace: '' }],
    scenario: 'lightly-loaded-cluster-shares-one-heartbeat',
    seeds: 1,
  },
  {
    name: 'a member reports rarely after a stall',
    rule: 'PROTOCOL 2',
    edits: [{ file: 'replica/src/core/parts/health/light-load.ts', find: ' || isDelayed', replace: '' }],
    scenario: 'lightly-loaded-cluster-shares-one-heartbeat',
    seeds: 1,
  },
  {
    name: 'a heartbeat hides a new configuration',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${GROUP}/controller.ts`, find: '!== chosen.version ||', replace: '=== undefined ||' }],
    scenario: 'idle-cluster-gets-news',
    seeds: 1,
  },
  {
    name: 'a heartbeat hides a shortage of space',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${GROUP}/controller.ts`, find: ' || this.#noSpace.noSpace !== undefined', replace: '' }],
    scenario: 'idle-cluster-gets-news',
    seeds: 1,
  },
  {
    name: 'a group rests while it lacks space',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'replica/src/core/parts/quiescence.ts',
        find: 'shortage !== undefined || ofGroup !== undefined',
        replace: 'false',
      },
    ],
    scenario: 'idle-group-outlasts-full-disks',
    seeds: 1,
  },
  {
    name: 'a heartbeat hides the end of a shortage of space',
    rule: 'PROTOCOL 2',
    edits: [{ file: REPORT, find: ' || s.space.ofGroup !== undefined', replace: '' }],
    scenario: 'idle-cluster-gets-news',
    seeds: 1,
  },
  {
    name: 'a replica that gets heartbeats has no ticks',
    rule: 'PROTOCOL 2',
    edits: [
      { file: 'replica/src/core/node/replica-node.ts', find: "input.message.kind === 'heartbeat'", replace: 'false' },
    ],
    scenario: 'idle-backup-accepts-a-second-watch',
    seeds: 1,
  },
  {
    name: 'an open watch keeps the first group awake',
    rule: 'PROTOCOL 2',
    edits: [
      { file: 'replica/src/core/parts/quiescence.ts', find: ' && s.options.restAfterMs !== undefined', replace: '' },
    ],
    scenario: 'first-group-quiesces-while-it-is-watched',
    seeds: 1,
  },
  {
    name: 'a request does not wake a quiescent replica',
    rule: 'PROTOCOL 2',
    edits: [
      { file: 'replica/src/core/node/replica-node.ts', find: 'this.#parts.quiescence.onInput(input)', replace: '' },
    ],
    scenario: 'first-group-quiesces-and-is-read',
    seeds: 1,
  },
]
