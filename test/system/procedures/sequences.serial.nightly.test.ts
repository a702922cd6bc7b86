// Runs sequences of the manual's procedures on secured hosts. What a procedure leaves behind often shows only at the next
// renewal or restart, so each sequence ends with both.
import { rmSync } from 'node:fs'
import { readAuthority } from '@coppice/server/authority'
import type { Finding } from '@coppice/monitoring/diagnostics'
import { describe, expect, test } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { firstNewSeed, rounds } from '../../kit/index.mjs'
import { seeded } from '../../kit/random.mjs'
import { STEP_MS, succeeds } from '../support/sized-cluster.ts'
import { RELEASES } from '../../released/archive.mjs'
import {
  eventually,
  fileWith,
  identityOf,
  joinHost,
  newSite,
  pick,
  post,
  type Procedure,
  PROCEDURES,
  report,
  restartAll,
  runProcedure,
  serversOf,
  type Site,
  startSite,
  trustedCas,
  untilWhole,
  votersOf,
  write,
} from './site.ts'

const LENGTH = 5
const REGROWTH: Procedure[] = ['size1', 'rotate', 'size3']

/** Half of the sequences begin on the last release, and leave it after at most two procedures. */
function draw(seed: number): Procedure[] {
  const random = seeded(seed)
  const drawn: Procedure[] = Array.from({ length: LENGTH }, () => PROCEDURES[Math.floor(random() * PROCEDURES.length)]!)
  return random() < 0.5 ? drawn : drawn.toSpliced(Math.floor(random() * 3), 0, 'upgrade')
}

async function play(procedures: readonly Procedure[], seed: number, release?: string): Promise<Site> {
  const site = newSite(seeded(seed), release)
  await startSite(site)
  for (const procedure of procedures) await runProcedure(site, procedure)
  return site
}

/** A new name makes every running server renew its certificate. */
async function renewAll(site: Site): Promise<void> {
  const [before, name] = [trustedCas(site), `renewed-${site.written.length}.test`]
  const ran = await site.hosts[0]!.coppice(['certs', 'names', '--add', name])
  expect(trustedCas(site), 'the CAs that servers trust after a renewal').toEqual(before)
  expect(ran).toMatchObject({ code: 0 })
}

async function checkCredentials(site: Site): Promise<void> {
  const voters = await votersOf(site)
  for (const host of site.hosts) {
    const [config, replica] = serversOf(host)
    const expected = voters.includes(host) ? replica.credentials.roots.trim() : undefined
    await eventually(`right CA at ${config.id}`, () =>
      expect(readAuthority(config.dir)?.certificates.trim()).toBe(expected),
    )
    for (const { address } of voters.includes(host) ? [config, replica] : [replica]) {
      const all = [...site.oldServers, identityOf(config.credentials)]
      const answers = await Promise.all(all.map((as) => post(site, address, '/client-trust', { items: [] }, as)))
      expect(answers.indexOf(200), `servers at ${address}: ${answers}`).toBe(all.length - 1)
    }
    const answers = await Promise.all(
      site.users.map((as) => post(site, replica.address, '/v3/kv/range', { key: 'YQ==' }, as)),
    )
    expect(answers.indexOf(200), `users at ${replica.address}: ${answers}`).toBe(site.users.length - 1)
  }
}

async function verify(site: Site): Promise<void> {
  await renewAll(site)
  await restartAll(site)
  await untilWhole(site)
  await checkCredentials(site)
  const voters = await votersOf(site)
  // `untilWhole` has seen the cluster state this tolerance.
  for (let killed = 0; killed < (site.size - 1) / 2; killed++) {
    const running = voters.filter(({ isRunning }) => isRunning)
    const host = pick(site, running)
    host.signalAll('SIGKILL')
    await host.kill()
  }
  await write(site)
  const listed = await succeeds(
    voters.find(({ isRunning }) => isRunning)!,
    'kv',
    'ls',
  )
  expect(listed.match(/written\/\d+/g)).toEqual(site.written.toSorted())
}

const findingsOf = async (site: Site, name: string): Promise<Finding[]> =>
  (await report(site, 'doctor')).findings.filter((finding: Finding) => finding.name === name)

/** Runs a command as `doctor` has printed it. */
const type = (site: Site, command: string) => succeeds(site.hosts[0]!, ...command.split(' ').slice(1))

describe.skipIf(process.platform !== 'linux')('procedures', { timeout: 10 * STEP_MS }, () => {
  const seeds = Array.from({ length: rounds(1, 40) }, (_, i) => firstNewSeed() + i)
  test.each<[Procedure[], number]>([
    [REGROWTH, 1],
    [['users', 'upgrade', 'replace', 'rotate', 'users', 'restore'], 2],
    ...seeds.map((seed): [Procedure[], number] => [draw(seed), seed]),
  ])('after %j with seed %i, old credentials are refused and the stated tolerance holds', async (procedures, seed) => {
    await verify(await play(procedures, seed, procedures.includes('upgrade') ? RELEASES.at(-1) : undefined))
  })

  test.each(['aabbc', 'aabc'])('the advice for the zones %s makes the cluster survive a zone', async (zones) => {
    const site = newSite(seeded(1))
    await startSite(site, (index) => ['--zone', zones[index]!])
    for (const zone of zones.slice(3)) await joinHost(site, '--zone', zone)
    await untilWhole(site)
    const [finding] = await findingsOf(site, 'failure-tolerance')
    for (const command of finding!.commands!) await type(site, command)
    await eventually('even zones', async () => expect((await report(site, 'status')).failureTolerance.zones).toBe(1))
  })

  test('doctor reports the CA of users that only a removed host has named, until a command keeps it', async () => {
    const site = newSite(seeded(1))
    const file = fileWith(site, 'team.crt', (await TestCa.create('team')).pem)
    await startSite(site, (index) => (index === 2 ? ['--etcd-client-ca', file] : []))
    expect(await findingsOf(site, 'stored-trust')).toEqual([])
    rmSync(file)
    await site.hosts[2]!.stop()
    await succeeds(site.hosts[0]!, 'host', 'remove', 'r3')
    const [finding] = await findingsOf(site, 'stored-trust')
    expect(finding!.cause).toMatch(/CN=team.*r3/)
    expect(await type(site, /"(coppice .*?)"/.exec(finding!.next)![1]!)).toContain('CN=team')
    expect(await findingsOf(site, 'stored-trust')).toEqual([])
  })
})
