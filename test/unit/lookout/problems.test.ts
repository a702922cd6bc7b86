// What `coppice status` says when servers are missing.
import { problemsOf, type Seen } from '@coppice/lookout/words'
import { DEFAULT_PARAMS, STORE_NOT_KNOWN } from '@coppice/protocol'
import type { ConfigState } from '@coppice/protocol'
import { expect, test } from 'vitest'

const server = (id: string) => ({ id, storeId: `store-${id}`, address: `${id}:1` })

function state(more: Partial<ConfigState> = {}): ConfigState {
  return {
    clusterId: 'c',
    group: 'main',
    version: 9,
    epoch: 4,
    members: ['r1', 'r2', 'r3'],
    start: 1,
    checkpointId: 'x',
    reservedEpoch: 4,
    wanted: 3,
    servers: ['r1', 'r2', 'r3', 'r4'].map(server),
    configServers: ['c1', 'c2', 'c3'].map(server),
    formerConfigServers: [],
    params: DEFAULT_PARAMS,
    adminResults: [],
    history: [],
    ...more,
  }
}

/** Everybody but these answers; the first config server that does leads. */
function without(...gone: string[]): Seen[] {
  const configs = ['c1', 'c2', 'c3'].filter((id) => !gone.includes(id))
  const leader = configs.length >= 2 ? configs[0] : undefined
  return ['c1', 'c2', 'c3', 'r1', 'r2', 'r3', 'r4'].map((id) => {
    const kind = id.startsWith('c') ? 'config' : 'replica'
    return { id, kind, role: gone.includes(id) ? 'unreachable' : id === leader ? 'leader' : 'some' }
  })
}

test('allAnswer_nothingIsSaid', () => {
  expect(problemsOf(state(), without(), 'server')).toEqual([])
})

test('twoOfThreeReplicasDead', () => {
  expect(problemsOf(state(), without('r2', 'r3'), 'server')).toEqual([
    'the group main is stopped: 1 of 3 members answers (r1), 2 are needed. Missing: r2, r3. ' +
      'Every member has all that was acknowledged, so nothing of it is lost. ' +
      'Start at least 1 of them again: coppice server replica --id ID …, with the data directory it had. ' +
      'If they are gone for good, go on with what is there: coppice reconfigure --to r1, then coppice replica add r4.',
  ])
})

test('allReplicasDead_noCommandThatCannotWork', () => {
  const [said] = problemsOf(state(), without('r1', 'r2', 'r3', 'r4'), 'dev')
  expect(said).toContain('none of 3 members answer, 2 are needed')
  expect(said).toContain('Start at least 2 of them again: coppice chaos resume ID.')
  expect(said).not.toContain('reconfigure')
})

test('oneOfThreeReplicasDead_isReplacedByItself', () => {
  expect(problemsOf(state(), without('r2'), 'dev')).toEqual([
    'r2 does not answer. The group main goes on without, by itself; r4 can take its place. Start it again: coppice chaos resume r2.',
  ])
})

test('oneOfThreeConfigServersDead', () => {
  expect(problemsOf(state(), without('c1'), 'server')).toEqual([
    'c1 does not answer. 2 of 3 config servers answer (c2, c3), which is enough, but none more may fail. ' +
      'Start it again: coppice server configsvc --id c1 …, with the data directory it had.',
  ])
})

test('twoOfThreeConfigServersDead', () => {
  const said = problemsOf(state(), without('c1', 'c3'), 'server')
  expect(said).toHaveLength(1)
  expect(said[0]).toContain(
    'the config service is stopped: 1 of 3 config servers answers (c2), 2 are needed. Missing: c1, c3.',
  )
  expect(said[0]).toContain('as long as r1, r2 and r3 all stay up')
})

test('fewerMembersThanWanted_andNoSpareThatAnswers', () => {
  const two = state({ members: ['r1', 'r2'], servers: ['r1', 'r2', 'r3'].map(server) })
  expect(problemsOf(two, without('r3', 'r4'), 'server')).toEqual([
    'the group main has 2 of 3 members, and r3 does not answer. When one more fails, writes may stop. ' +
      'Start it again: coppice server replica --id r3 …, with the data directory it had. Or start one more replica.',
  ])
})

test('noLeader_saysThatAnElectionIsUnderWay', () => {
  const leaderless = without().map((each) => ({ ...each, role: 'configsvc' }))
  expect(problemsOf(state(), leaderless, 'server')).toEqual([
    'no config server leads: an election is under way. Look again in a few seconds.',
  ])
})

test('serverOfAMachine_isStartedThere', () => {
  expect(problemsOf(state(), without('c1'), 'run')[0]).toContain('coppice run, on the machine of c1')
})

test('spareDead_theGroupIsWhole_butNobodyCanStepIn', () => {
  expect(problemsOf(state(), without('r4'), 'dev')).toEqual([
    'r4, a spare, does not answer. The group is whole, but nobody can take the place of a member that fails. ' +
      'Start it again: coppice chaos resume r4.',
  ])
})

test('noConfigServerAnswers_saysWhatStillWorks', () => {
  expect(problemsOf(undefined, without('c1', 'c2', 'c3'), 'server')[0]).toContain('clients that know it go on')
})

/** They answer, but their data directories were lost. */
function emptied(seen: Seen[], ...ids: string[]): Seen[] {
  return seen.map((each) => {
    if (!ids.includes(each.id)) return each
    if (each.kind === 'replica') return { ...each, role: 'spare', epoch: 0 }
    return { ...each, role: 'configsvc', note: `the store of ${each.id} ${STORE_NOT_KNOWN}, so it has no vote` }
  })
}

test('configServerWithoutItsData_isNamed_andCountsAsFailed', () => {
  const lost = expect.stringMatching(/^c3 is a config server, but .* coppice configsvc replace c3 --with/)
  expect(problemsOf(state(), emptied(without(), 'c3'), 'server')).toEqual([lost])
  expect(problemsOf(state(), emptied(without('c2'), 'c3'), 'server')).toEqual([
    expect.stringMatching(
      /^the config service is stopped: 1 of 3 config servers answers with its data \(c1\), 2 are needed\. Missing: c2, c3\..* --id c2 /,
    ),
    lost,
  ])
})

test('memberWithoutItsData_isNamed_andCountsAsFailed', () => {
  const lost = expect.stringMatching(/^r3 is a member, but its data directory is empty.* reconfigure --to r1,r2,/)
  expect(problemsOf(state(), emptied(without(), 'r3'), 'server')).toEqual([lost])
  expect(problemsOf(state(), emptied(without('r2'), 'r3'), 'server')).toEqual([
    expect.stringMatching(/^the group main is stopped: 1 of 3 members answers with its data \(r1\).* --to r1,/),
    lost,
  ])
})

test('allMembersWithoutTheirData_nobodySaysThatNothingIsLost', () => {
  const said = problemsOf(state(), emptied(without(), 'r1', 'r2', 'r3'), 'server').join('\n')
  expect(said).toContain('none of 3 members answer with their data')
  expect(said).toContain('coppice restore')
  expect(said).not.toMatch(/nothing of it is lost|reconfigure/)
})
