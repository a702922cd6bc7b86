// The decisions of a host's reconciler: for each state of the cluster, the effects of one look in their order.
import { Reconciler, type Machine } from '@coppice/server/internal/core'
import { expect, test } from 'vitest'
import { failing, playScript } from '../../protocol/support/scripts.ts'

const server = (letter: string, port: number) => (n: number) => ({ id: `${letter}${n}`, address: `h${n}:${port}` })
const [config, replica] = [server('c', 7101), server('r', 7111)]
const configs = (...numbers: number[]) => numbers.map(config)
const MOVED = { id: 'c1', address: 'new:7101' }

/** Host 3 of a complete cluster of three. */
const MACHINE: Machine = {
  format: 1,
  configServer: config(3),
  replica: replica(3),
  configServers: configs(1, 2, 3),
  settled: true,
}
const STATE = {
  version: 7,
  epoch: 2,
  size: 3,
  wanted: 3,
  configServers: configs(1, 2, 3),
  formerConfigServers: [],
  servers: [1, 2, 3].map(replica),
  members: ['r1', 'r2', 'r3'],
  adminResults: [],
}
const FACTS = { now: 0, runsConfigServer: true, configVersion: 7 }

interface Situation {
  readonly machine?: Partial<Machine>
  readonly state?: object
  readonly runs?: boolean
  readonly results?: Parameters<typeof playScript>[1]
}

function hostIn({ machine, state, runs = true, results }: Situation) {
  const reconciler = new Reconciler({ ...MACHINE, ...machine }, (error) => (error as Error).message)
  const granted = () => ({ ok: true })
  const all = { getState: () => ({ ...STATE, ...state }), addConfigServer: granted, addMembers: granted, ...results }
  return (facts = {}) => playScript(reconciler.look({ ...FACTS, runsConfigServer: runs, ...facts }), all)
}

const learned = (configServers: object[], more = {}) => ['saveLearned', { configServers, ...more }]
const saved = (fields: Partial<Machine>) => ['saveMachine', { ...MACHINE, ...fields }]
const idle = (isNeeded: boolean) => ['updateIdleCertificates', expect.anything(), isNeeded]
const START = ['startConfigServer', expect.anything()]
const STOP = ['stopConfigServer']
const WITHOUT_VOTE = { configServers: configs(1, 2) }
const ASK_FOR_VOTE = ['addConfigServer', config(3), 'grow-config-servers-2-0-0']

test.each<Situation & { title: string; effects: unknown[][]; pauseMs?: number }>([
  { title: 'a voter of a complete cluster changes nothing', effects: [learned(configs(1, 2, 3))] },
  {
    title: 'a host records that it is a candidate, starts its config server, and only then asks for a vote',
    machine: WITHOUT_VOTE,
    state: WITHOUT_VOTE,
    runs: false,
    effects: [learned(configs(1, 2), { isCandidate: true }), idle(true), START, ASK_FOR_VOTE],
    pauseMs: 1_000,
  },
  {
    title: 'a refused request for a vote is logged',
    machine: WITHOUT_VOTE,
    state: WITHOUT_VOTE,
    results: { addConfigServer: () => ({ ok: false, message: 'busy' }) },
    effects: [learned(configs(1, 2), { isCandidate: true }), ASK_FOR_VOTE, ['log', 'busy']],
    pauseMs: 1_000,
  },
  {
    title: 'a host whose config server cannot start asks for no vote',
    machine: WITHOUT_VOTE,
    state: WITHOUT_VOTE,
    runs: false,
    results: { startConfigServer: failing('port in use') },
    effects: [
      learned(configs(1, 2), { isCandidate: true }),
      idle(true),
      START,
      ['log', 'cannot check the state of the cluster: port in use'],
    ],
  },
  {
    title: 'a voter starts its config server although its certificate cannot be renewed',
    runs: false,
    results: { updateIdleCertificates: failing('no CA') },
    effects: [learned(configs(1, 2, 3)), idle(true), ['log', 'cannot update the idle config server c3: no CA'], START],
  },
  {
    title: 'a host that has lost its vote stops its config server, and gives up the CA',
    state: { configServers: configs(1, 2, 4) },
    effects: [saved({ configServers: configs(1, 2, 4) }), learned(configs(1, 2, 4)), STOP, idle(false)],
  },
  {
    title: 'a demoted host becomes a standby, whose config server runs without asking for a vote',
    state: { ...WITHOUT_VOTE, demoted: ['r3'] },
    effects: [saved({ ...WITHOUT_VOTE, standby: true }), learned(configs(1, 2)), idle(true)],
  },
  {
    title: 'a host that has joined as a standby runs no config server',
    machine: { ...WITHOUT_VOTE, standby: true },
    state: WITHOUT_VOTE,
    runs: false,
    effects: [learned(configs(1, 2)), STOP, idle(false)],
  },
  {
    title: 'a promoted standby asks for a vote',
    machine: { ...WITHOUT_VOTE, standby: true },
    state: { ...WITHOUT_VOTE, promoted: ['r3'] },
    runs: false,
    effects: [saved(WITHOUT_VOTE), learned(configs(1, 2), { isCandidate: true }), idle(true), START, ASK_FOR_VOTE],
    pauseMs: 1_000,
  },
  {
    title: 'a reported address replaces the recorded one if the server answers there',
    state: { configServers: [MOVED, ...configs(2, 3)] },
    results: { findAnswering: () => ['c1'] },
    effects: [
      ['findAnswering', 'config', [MOVED]],
      saved({ configServers: [MOVED, ...configs(2, 3)] }),
      learned([MOVED, ...configs(2, 3)]),
    ],
  },
  {
    title: "an operator's address stays while the reported one is silent, and does not count as learned",
    machine: { configServers: [MOVED, ...configs(2, 3)] },
    results: { findAnswering: () => [] },
    effects: [['findAnswering', 'config', configs(1)], learned(configs(2, 3))],
  },
  {
    title: 'a host of a cluster without a size proposes the replicas that answer as members',
    machine: { settled: false },
    state: { size: undefined, members: ['r1'], servers: [1, 2, 3, 4].map(replica) },
    results: { findAnswering: () => ['r1', 'r4', 'r3'] },
    effects: [
      learned(configs(1, 2, 3)),
      ['findAnswering', 'replica', [1, 2, 3, 4].map(replica)],
      ['addMembers', ['r1', 'r3', 'r4'], 'grow-members-2-0'],
    ],
    pauseMs: 1_000,
  },
  {
    title: 'a host says how many hosts are missing',
    machine: { settled: false },
    state: { size: 5 },
    effects: [learned(configs(1, 2, 3)), ['log', expect.stringContaining('3 of 5 hosts have joined')]],
    pauseMs: 1_000,
  },
  {
    title: 'a host that reaches neither a config server nor its replica logs the first failure',
    results: { getState: failing('no leader'), learnFrom: failing('no replica') },
    effects: [
      ['learnFrom', 'h3:7111'],
      ['log', 'cannot check the state of the cluster: no leader'],
    ],
  },
])('$title', ({ effects, pauseMs = 10_000, ...situation }) => {
  const look = hostIn(situation)()
  expect(look.effects).toEqual([['replaceOutdatedCertificates', expect.anything()], ['getState'], ...effects])
  expect(look.result).toBe(pauseMs)
})

test.each<Situation & { title: string; facts?: object; kinds: string[] }>([
  { title: 'does nothing while the configuration is the same', facts: { now: 299_999 }, kinds: [] },
  { title: 'asks the leader after five minutes', facts: { now: 300_000 }, kinds: ['getState', 'saveLearned'] },
  {
    title: 'checks everything after a change of the configuration',
    facts: { configVersion: 8 },
    kinds: ['replaceOutdatedCertificates', 'getState', 'saveLearned'],
  },
  {
    title: 'tries again to replace a certificate, and does not repeat its message',
    results: { replaceOutdatedCertificates: failing('no CA') },
    kinds: ['replaceOutdatedCertificates', 'getState', 'saveLearned'],
  },
  {
    title: 'tries again to save machine.json',
    machine: { settled: false },
    results: { saveMachine: failing('disk full') },
    kinds: ['getState', 'saveMachine'],
  },
  {
    title: 'asks the leader again after it has asked its replica for the addresses',
    results: { getState: failing('no leader') },
    kinds: ['getState', 'learnFrom', 'getState'],
  },
])('the second look $title', ({ facts, kinds, ...situation }) => {
  const look = hostIn(situation)
  look()
  expect(look(facts).effects.map(([kind]) => kind)).toEqual(kinds)
})
