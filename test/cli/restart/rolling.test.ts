// A rolling restart: its order, the successor of the primary, the operator's command, and what it waits for.
import { describe, expect, it } from 'vitest'
import type { AdminClient } from '@coppice/clerk'
import { DEFAULT_PARAMS, remarksOf } from '@coppice/protocol'
import type { ConfigState, GroupStats, ProcessStatus } from '@coppice/protocol'
import { ExitError } from '../../../packages/server/src/base/exit.ts'
import { blockersOf, type Health } from '../../../packages/cli/src/restart/readiness.ts'
import { successorOf, targetsOf } from '../../../packages/cli/src/restart/order.ts'
import type { Target } from '../../../packages/cli/src/restart/order.ts'
import { rollingRestart } from '../../../packages/cli/src/restart/rolling.ts'
import { commandFor, restartByCommand } from '../../../packages/cli/src/restart/restart-methods.ts'

/** A cluster that answers from memory: c1 leads, r2 is primary, r4 a spare. */
class FakeCluster {
  members = ['r2', 'r1', 'r3']
  epoch = 7
  readonly began = new Map<string, number>()
  readonly changed = new Map<string, Partial<ProcessStatus> | 'silent'>()
  readonly log: string[] = []
  readonly others = new Map<string, GroupStats>([
    ['orders', { epoch: 3, wanted: 3, serving: 3, silent: 0, spares: 1, hasPrimary: 1 }],
  ])
  groupStats = () => Promise.resolve(this.others)

  get state(): ConfigState {
    const entry = (id: string): { id: string; storeId: string; address: string } => ({
      id,
      storeId: id,
      address: `${id}:1`,
    })
    const { members, epoch } = this
    const [configServers, servers] = [['c1', 'c2', 'c3'].map(entry), ['r1', 'r2', 'r3', 'r4'].map(entry)]
    return {
      group: 'main',
      epoch,
      members,
      wanted: 3,
      configServers,
      servers,
      history: [],
      formerConfigServers: [],
      params: DEFAULT_PARAMS,
    } as never
  }

  readonly checkHealth = async (): Promise<Health> => {
    const { state } = this
    const servers = [...state.configServers, ...state.servers].map(({ id, address }) => {
      const changed = this.changed.get(id)
      const askedAt = performance.now()
      const status = changed === 'silent' ? undefined : { ...this.#status(id), ...changed }
      return { id, address, kind: id.startsWith('c') ? 'config' : 'replica', zone: null, askedAt, status } as const
    })
    return { state, servers, problems: await blockersOf({ state, servers }, this.groupStats(), 'server') }
  }

  readonly admin = {
    handover: (to: string) => {
      this.log.push(`handover ${to}`)
      this.members = [to, ...this.members.filter((id) => id !== to)]
      this.epoch++
      return Promise.resolve({ ok: true, message: '' })
    },
  } as unknown as AdminClient

  restart({ id }: Target): Promise<void> {
    this.log.push(`restart ${id}`)
    this.began.set(id, performance.now())
    return Promise.resolve()
  }

  #status(id: string): ProcessStatus {
    const at = this.members.indexOf(id)
    const role =
      id === 'c1' ? 'leader' : id.startsWith('c') ? 'configsvc' : at < 0 ? 'spare' : at === 0 ? 'primary' : 'backup'
    const began = this.began.get(id)
    const uptimeMs = began === undefined ? 1e9 : Math.floor(performance.now() - began)
    return {
      id,
      role,
      epoch: this.epoch,
      lease: 500,
      note: '',
      uptimeMs,
      durableIndex: 9,
      commitIndex: 9,
    } as ProcessStatus
  }
}

describe('targetsOf', () => {
  it('orders config servers, their leader, spares, backups and the primary', async () => {
    const targets = targetsOf(await new FakeCluster().checkHealth())
    expect(targets.map(({ id }) => id)).toEqual(['c2', 'c3', 'c1', 'r4', 'r1', 'r3', 'r2'])
  })
})

describe('successorOf', () => {
  it('prefers a backup that has already been restarted', () => {
    expect(successorOf(['r1', 'r2', 'r3'], new Set(['r1', 'r2']))).toBe('r3')
    expect(successorOf(['r1', 'r2', 'r3'], new Set(['r1', 'r2', 'r3']))).toBe('r2')
    expect(successorOf(['r1'], new Set(['r1']))).toBeUndefined()
  })
  it('passes over backups that cannot be dialed', () => {
    expect(successorOf(['r1', 'r2', 'r3'], new Set(['r1']), ['r2'])).toBe('r3')
    expect(successorOf(['r1', 'r2', 'r3'], new Set(['r1']), ['r2', 'r3'])).toBeUndefined()
  })
})

describe('a restart', () => {
  const problems = async (change: (cluster: FakeCluster) => void): Promise<string> => {
    const cluster = new FakeCluster()
    change(cluster)
    return (await cluster.checkHealth()).problems.join('; ')
  }
  it('does not wait for a spare that is down', async () => {
    expect(await problems((c) => c.changed.set('r4', 'silent'))).toBe('')
  })
  it.each([
    ['c2 does not answer. 2 of 3 config servers are up', 'c2', 'silent'],
    ['the config service has no leader', 'c1', { role: 'configsvc' }],
    ['config server c3: no leader is known', 'c3', remarksOf([{ code: 'no-leader', message: 'no leader is known' }])],
    ['r3 does not answer. Group main fails over', 'r3', 'silent'],
    ['member r3 holds no lease', 'r3', { lease: 'none' }],
    ['member r1 is backup of epoch 6, not yet backup of epoch 7', 'r1', { epoch: 6 }],
    ['member r2: sealed for epoch 8', 'r2', remarksOf([{ code: 'sealed', message: 'sealed for epoch 8' }])],
    ['member r1 is behind the primary', 'r2', { commitIndex: 50_000, durableIndex: 50_000 }],
  ] as const)('waits while %s', async (reason, id, change) => {
    expect(await problems((c) => c.changed.set(id, change))).toContain(reason)
  })
  it('does not wait for a failed upgrade, which a corrected state machine cures', async () => {
    const failed = { code: 'upgrade-failed', message: 'the upgrade to desk/3 has failed' }
    const full = { code: 'no-space', message: 'r2 is short of room' }
    expect(await problems((c) => c.changed.set('r2', remarksOf([failed])))).toBe('')
    expect(await problems((c) => c.changed.set('r2', remarksOf([full, failed])))).toBe('member r2: r2 is short of room')
  })
  it('waits for missing members', async () => {
    expect(await problems((c) => (c.members = ['r2', 'r1']))).toContain('group main has 2 of 3 members')
  })
})

describe('a restart of a cluster with several groups', () => {
  const problemsWith = async (change: object): Promise<readonly string[]> => {
    const cluster = new FakeCluster()
    cluster.others.set('orders', { ...cluster.others.get('orders')!, ...change })
    return (await cluster.checkHealth()).problems
  }
  it('waits for a group that lacks a member or a primary', async () => {
    expect(await problemsWith({ serving: 2 })).toEqual([
      'only 2 of 3 members of group orders answer; see: coppice status --group orders',
    ])
    expect(await problemsWith({ hasPrimary: 0 })).toEqual(['group orders has no primary now'])
  })
  it('does not wait for a group that has never formed', async () => {
    expect(await problemsWith({ epoch: 0, serving: 0, hasPrimary: 0 })).toEqual([])
  })
  it('waits for the list of groups', async () => {
    const cluster = new FakeCluster()
    const failing = async (error: Error): Promise<readonly string[]> => {
      cluster.groupStats = () => Promise.reject(error)
      return (await cluster.checkHealth()).problems
    }
    expect(await failing(new ExitError(5, 'c1 does not answer'))).toEqual(['c1 does not answer'])
  })
})

describe('rollingRestart', () => {
  const run = (cluster: FakeCluster, ids: readonly string[]): ReturnType<typeof rollingRestart> => {
    const { admin, checkHealth } = cluster
    const restart = (target: Target): Promise<void> => cluster.restart(target)
    return rollingRestart(ids, { admin, checkHealth, restart, withinMs: 500, onProgress: () => undefined })
  }
  it('hands over before it restarts the primary', async () => {
    const cluster = new FakeCluster()
    const steps = await run(cluster, ['r2', 'r1', 'c2'])
    expect(cluster.log).toEqual(['restart c2', 'restart r1', 'handover r1', 'restart r2'])
    expect(steps.map(({ action, part }) => `${action} ${part}`).slice(2)).toEqual([
      'handover primary',
      'restart backup',
    ])
  })
  it('waits beyond its time limit while a copy of the history makes progress', async () => {
    const cluster = new FakeCluster()
    let missingHistory = 0
    const checkHealth = async (): Promise<Health> => ({
      ...(await cluster.checkHealth()),
      ...(missingHistory > 0 && { problems: ['r1 copies'], missingHistory: missingHistory-- }),
    })
    const restart = (target: Target): Promise<void> => {
      missingHistory = 6
      return cluster.restart(target)
    }
    await rollingRestart(['r1'], {
      admin: cluster.admin,
      checkHealth,
      restart,
      withinMs: 600,
      onProgress: () => undefined,
    })
    expect(missingHistory).toBe(0)
  })
  it('keeps its time limit for a server that has not restarted, while another one copies the history', async () => {
    const cluster = new FakeCluster()
    let missingHistory = 0
    const checkHealth = async (): Promise<Health> => ({
      ...(await cluster.checkHealth()),
      ...(missingHistory > 0 && { problems: ['r2 copies'], missingHistory: missingHistory-- }),
    })
    const restart = async (): Promise<void> => void (missingHistory = 20)
    const options = { admin: cluster.admin, checkHealth, restart, withinMs: 600, onProgress: () => undefined }
    await expect(rollingRestart(['r1'], options)).rejects.toThrow('not healthy within 0.6 s')
    expect(missingHistory).toBeGreaterThan(0)
  })
  it('stops if the cluster does not recover, and says how to continue', async () => {
    const cluster = new FakeCluster()
    const restart = cluster.restart.bind(cluster)
    cluster.restart = (target) => {
      if (target.id === 'r1') cluster.changed.set('r1', 'silent')
      return restart(target)
    }
    await expect(run(cluster, ['c2', 'r1', 'r3'])).rejects.toThrow(
      /r1 was restarted, but .* r1 is not up.*already restarted: c2.*coppice restart r1 r3$/,
    )
    expect(cluster.log).toEqual(['restart c2', 'restart r1'])
  })
  it('notices a process that has not exited', async () => {
    const cluster = new FakeCluster()
    cluster.restart = () => Promise.resolve()
    await expect(run(cluster, ['c2'])).rejects.toThrow('c2 has not exited')
  })
})

describe('commandFor', () => {
  const target = { id: 'r1', kind: 'replica', address: '[fd00::7]:7111', part: 'backup' } as const
  it('fills in the placeholders and leaves other braces alone', () => {
    const command = commandFor('ssh {host} restart {id} {port} {kind} ${HOME} {a,b}', target)
    expect(command).toBe('ssh fd00::7 restart r1 7111 replica ${HOME} {a,b}')
  })
  it('refuses a value that a shell would interpret', () => {
    expect(() => commandFor('ssh {host}', { ...target, address: '$(reboot):1' })).toThrow('host of r1')
  })
  it('refuses a command that names no server', () => {
    expect(() => restartByCommand('systemctl restart coppice')).toThrow('must identify the server')
  })
})
