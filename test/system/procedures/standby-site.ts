// Two sites with one of the manual's two layouts with a standby, and the procedures that concern the layout.
import { join } from 'node:path'
import type { Finding } from '@coppice/monitoring/diagnostics'
import { readMachine } from '@coppice/server/internal/host'
import { expect } from 'vitest'
import type { Host } from '../../kit/host.ts'
import { layoutOf, succeeds } from '../support/sized-cluster.ts'
import {
  addHost,
  eventually,
  expectNoAdvice,
  joinHost,
  newSite,
  pick,
  report,
  rotateCa,
  runningHost,
  serversOf,
  type Site,
  startSite,
  trustedCas,
  votersOf,
  write,
} from './site.ts'

/** `far voter`: the third host is a named standby. `far copy`: a fourth host has joined with `--standby`. */
export type Layout = 'far voter' | 'far copy'
export const STANDBY_PROCEDURES = ['replaceNear', 'replaceFar', 'recover', 'restore', 'rotate', 'move'] as const
export type StandbyProcedure = (typeof STANDBY_PROCEDURES)[number]

const GROUPS = ['main', 'orders']
const isFar = ({ dataDir }: Host): boolean => readMachine(dataDir)!.zone === 'far'
const idsOf = (hosts: readonly Host[]): string[] => hosts.map((host) => serversOf(host)[1].id).toSorted()

type StandbySite = Site & { readonly layout: Layout }

export async function startStandbySite(layout: Layout, random: () => number): Promise<StandbySite> {
  const site = { ...newSite(random), layout }
  await startSite(site, (index) => ['--zone', index === 2 && layout === 'far voter' ? 'far' : 'near'])
  await (layout === 'far voter' ? nameMembers(site) : joinFar(site))
  await succeeds(runningHost(site), 'group', 'create', 'orders')
  await untilLayout(site)
  return site
}

export async function play(site: StandbySite, procedure: StandbyProcedure): Promise<void> {
  await {
    replaceNear: () => replace(site, pick(site, nearHosts(site))),
    replaceFar: () => replace(site, farHost(site)),
    recover: () => recover(site),
    restore: () => restore(site),
    rotate: () => rotateCa(site),
    move: () => moveAndReturn(site),
  }[procedure]()
  await untilLayout(site)
  await expectNoAdvice(site.hosts)
  await followAdvice(site)
  await untilLayout(site)
}

/** Waits until only the near hosts are members, and the far host has a new write of every group. */
export async function untilLayout(site: StandbySite): Promise<void> {
  await untilMembers(site, nearHosts(site))
  await eventually('voters', async () =>
    expect(idsOf(await votersOf(site))).toEqual(idsOf(site.layout === 'far voter' ? site.hosts : nearHosts(site))),
  )
  await write(site)
  const [key, far] = [site.written.at(-1)!, farHost(site)]
  await succeeds(runningHost(site), 'kv', 'put', key, 'yes', '--group', 'orders')
  for (const group of GROUPS)
    await eventually(`copy of ${group} at the far host`, async () => {
      const { processes } = JSON.parse(await succeeds(far, 'status', '--group', group, '-o', 'json'))
      const [, { id }] = serversOf(far)
      expect(processes).toContainEqual(expect.objectContaining({ id, standbyLagMs: expect.any(Number) }))
      const listed = await succeeds(far, 'kv', 'get', key, '--stale', '--group', group)
      expect(listed).toContain('yes')
    })
}

function nearHosts(site: StandbySite): Host[] {
  return site.hosts.filter((host) => !isFar(host))
}

function farHost(site: StandbySite): Host {
  return site.hosts.find(isFar)!
}

function untilMembers(site: StandbySite, hosts: readonly Host[]): Promise<void> {
  const members = Object.fromEntries(GROUPS.map((group) => [group, idsOf(hosts).join(' ')]))
  return eventually(`members ${idsOf(hosts)}`, async () =>
    expect(await layoutOf(runningHost(site))).toMatchObject(members),
  )
}

/** Runs every command of `doctor` that changes the members. */
async function followAdvice(site: StandbySite): Promise<void> {
  const findings: Finding[] = (await report(site, 'doctor')).findings
  for (const command of findings.flatMap(({ commands = [] }) => commands))
    if (/^coppice (reconfigure|replica|size|host (promote|demote))/.test(command))
      await succeeds(runningHost(site), ...command.split(' ').slice(1))
}

function nameMembers(site: StandbySite, members = nearHosts(site), standbys = [farHost(site)]): Promise<void> {
  const command = ['reconfigure', '--to', idsOf(members).join(), '--standby', idsOf(standbys).join()]
  return eventually('named members', () => succeeds(runningHost(site), ...command))
}

function joinFar(site: StandbySite): Promise<void> {
  return joinHost(site, '--zone', 'far', ...(site.layout === 'far copy' ? ['--standby'] : []))
}

async function lose(site: StandbySite, hosts: readonly Host[]): Promise<void> {
  site.hosts = site.hosts.filter((host) => !hosts.includes(host))
  await Promise.all(hosts.map((host) => host.remove()))
}

async function replace(site: StandbySite, lost: Host): Promise<void> {
  const [ids, wasFar] = [idsOf([lost]), isFar(lost)]
  await lose(site, [lost])
  await succeeds(runningHost(site), 'host', 'remove', ...ids)
  await followAdvice(site)
  await (wasFar ? joinFar(site) : joinHost(site, '--zone', 'near'))
}

async function backUp(site: StandbySite): Promise<string> {
  const file = join(site.cluster.dir, `backup-${site.written.length}`)
  await succeeds(nearHosts(site)[0]!, 'backup', file, '--plaintext-ca-key')
  return file
}

async function recover(site: StandbySite): Promise<void> {
  const [far, count, cas] = [farHost(site), nearHosts(site).length, trustedCas(site)]
  const caFrom = site.layout === 'far copy' ? ['--ca-from', await backUp(site)] : []
  await lose(site, nearHosts(site))
  await far.stop('SIGINT')
  await far.start(['recover', '--yes', '--allow-data-loss', ...caFrom, '-o', 'json'])
  expect(trustedCas(site)).toEqual(cas)
  for (let i = 0; i < count; i++) await joinHost(site, '--zone', 'near', ...(count === 3 ? ['--standby'] : []))
  if (site.layout === 'far copy') return moveVotes(site, nearHosts(site), [far])
  await untilMembers(site, site.hosts)
  await nameMembers(site)
}

async function restore(site: StandbySite): Promise<void> {
  const file = await backUp(site)
  await lose(site, site.hosts)
  await addHost(site, ['init', '--restore', file, '--zone', 'near'])
  for (let i = 0; i < (site.layout === 'far copy' ? 2 : 1); i++) await joinHost(site, '--zone', 'near')
  await joinFar(site)
  if (site.layout === 'far copy') return
  await untilMembers(site, site.hosts)
  await nameMembers(site)
}

async function moveVotes(site: StandbySite, to: readonly Host[], from: readonly Host[]): Promise<void> {
  await succeeds(runningHost(site), 'host', 'promote', ...idsOf(to))
  await succeeds(runningHost(site), 'host', 'demote', ...idsOf(from))
}

async function moveAndReturn(site: StandbySite): Promise<void> {
  const [near, far] = [nearHosts(site), [farHost(site)]]
  const move = (to: Host[], from: Host[]): Promise<void> =>
    site.layout === 'far voter' ? nameMembers(site, to, from) : moveVotes(site, to, from)
  await move(far, near)
  await untilMembers(site, far)
  await expectNoAdvice(site.hosts, { isOnOneHost: true })
  await write(site)
  await move(near, far)
}
