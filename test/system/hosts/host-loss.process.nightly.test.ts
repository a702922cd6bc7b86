// A secured cluster with two groups loses one host after the other. In each state, doctor's findings must be true, the
// commands that it prints must work, and the alert rules must fire on the metrics that were scraped in that state.
import { spawnSync } from 'node:child_process'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { connect } from '@coppice/vkv'
import { afterAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { expectAlerts, scrapeAll, type Phase, type Scrapes } from '../support/prometheus.ts'
import { runShell } from '../support/shell.ts'
import { findTool } from '../support/tools.ts'

const PROMTOOL = findTool('promtool')
const hosts = [1, 2, 3, 4, 5].map(() => new Host())
const first = hosts[0]!
/** The config server and the replica of each host, as Prometheus is configured to scrape them. */
const targets: string[][] = []
const phases: Phase[] = []
let [joinLine, ca, metricsToken, rules] = ['', '', '', '']

afterAll(() => Promise.all(hosts.map((host) => host.remove())))

interface Finding {
  readonly name: string
  readonly cause: string
  readonly effect: string
  readonly next: string
  readonly commands: readonly string[]
  readonly groups: readonly string[]
}

/** Waits until doctor reports exactly these kinds of findings. A busy test host may add stalls and slow disks. */
function doctorFinds(names: readonly string[], more: (found: Finding[]) => boolean = () => true): Promise<Finding[]> {
  return until(
    `the findings ${names.join()}`,
    async () => {
      const { out } = await first.coppice(['doctor', '-o', 'json'])
      const found = (JSON.parse(out).findings as Finding[]).filter(({ name }) => !['stall', 'slow-disk'].includes(name))
      if (found.map(({ name }) => name).join() !== names.join() || !more(found)) throw new Error(JSON.stringify(found))
      return found
    },
    120_000,
  )
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, out, err } = await first.coppice([...args, '--timeout', '60s'])
  expect([args, code, code === 0 ? '' : err]).toEqual([args, 0, ''])
  return out.trim()
}

async function runPrinted(command: string | undefined): Promise<string> {
  const { code, out, err } = await runShell(command!)
  expect([command, code, code === 0 ? '' : err]).toEqual([command, 0, ''])
  return out.trim()
}

async function listenAddress(i: number): Promise<string> {
  // Each host has a loopback address of its own, so its replica's port is free as well.
  const port = Number((await freeAddress()).split(':')[1])
  const host = process.platform === 'linux' ? `127.0.77.${i + 1}` : '127.0.0.1'
  targets[i] = [`${host}:${port}`, `${host}:${port + 10}`]
  return targets[i]![0]!
}

const join = async (i: number): Promise<string> =>
  hosts[i]!.start(['join', '--listen', await listenAddress(i)], { stdin: joinLine })

/**
 * Names what the scrapes show besides the losses that `firing` expects. A busy test host causes such states for a moment,
 * and a recorded scrape stands for ten minutes.
 */
function passingTrouble(scrapes: Scrapes, firing: readonly string[]): string[] {
  const text = Object.values(scrapes).join('\n')
  // A host without a vote runs no config server, so only a target that has answered before must answer now.
  const expected = targets
    .flatMap((each, i) => (hosts[i]!.isRunning ? each : []))
    .filter((target) => phases.some((phase) => phase.scrapes[target] !== undefined))
  const groupsWith = (value: number): string[] =>
    [...text.matchAll(new RegExp(`^coppice_has_primary\\{.*group="(\\w+)".* ${value}$`, 'gm'))].map(
      ([, group]) => group!,
    )
  const waits = [...text.matchAll(/^coppice_uncommitted_seconds\{.* (\S+)$/gm)].map(([, seconds]) => Number(seconds))
  const always = {
    'a slow replica': /^coppice_replica_slow\{.* 1$/m.test(text),
    'a change of the config leader':
      (text.match(/^coppice_config_leader\{.* 1$/gm) ?? []).length !==
      (firing.includes('CoppiceNoConfigLeader') ? 0 : 1),
  }
  const whileStopped = { 'a primary that still serves': groupsWith(1).length > 0 }
  // Without a quorum, a server cannot verify the token of the scrape.
  const whileServing = {
    'a failed scrape': expected.some((target) => scrapes[target] === undefined),
    'a waiting write': waits.some((seconds) => 1_000 * seconds > DEFAULT_PARAMS.failMs),
    'a group without a primary': groupsWith(0).some((group) => !groupsWith(1).includes(group)),
    'a silent member': /^coppice_members\{.*state="silent".* [1-9]$/m.test(text),
    'a silent server':
      !firing.includes('CoppiceReplicaDown') && /^coppice_(replica|config_server)_up\{.* 0$/m.test(text),
  }
  const troubles = { ...always, ...(firing.includes('CoppiceNoPrimary') ? whileStopped : whileServing) }
  return Object.entries(troubles).flatMap(([name, isShown]) => (isShown ? [name] : []))
}

/** Waits until `status --check` succeeds, which it does not during a failover. */
const checkPasses = (): Promise<string> => until('a passing status check', () => succeeds('status', '--check'))

/** Records the metrics once they match all patterns, together with the alerts that must fire if this state lasts. */
async function record(firing: readonly string[], ...patterns: RegExp[]): Promise<Scrapes> {
  const scrapes = await until(`metrics with ${patterns.join(' and ')}`, async () => {
    const now = await scrapeAll(targets.flat(), ca, metricsToken)
    const text = Object.values(now).join('\n')
    const trouble = passingTrouble(now, firing)
    if (trouble.length > 0) throw new Error(`the metrics show ${trouble.join(' and ')}`)
    return patterns.every((pattern) => pattern.test(text)) && now
  })
  phases.push({ scrapes, minutes: 10, firing })
  return scrapes
}

const serving = (group: string, count: number): RegExp =>
  new RegExp(`^coppice_members\\{group="${group}",state="serving".* ${count}$`, 'm')

test('a single host is reported as a single copy, and the printed invite lets hosts join', async () => {
  await first.start(['init', '--listen', await listenAddress(0)])
  ca = await succeeds('certs', 'ca')
  metricsToken = await succeeds('token', 'create', 'prometheus', '--scope', 'metrics')
  rules = await succeeds('alerts')
  const [copy] = await doctorFinds(['redundancy', 'redundancy'])
  expect(copy!.cause).toBe('r1 holds the only copy of the data')
  await record(['CoppiceSingleCopy', 'CoppiceTooFewConfigServers'], serving('main', 1))
  joinLine = await runPrinted(copy!.commands[0])
  await join(1)
  await join(2)
  await doctorFinds([])
})

test('a host that joins later hosts all groups, and one scrape covers them all', async () => {
  await succeeds('group', 'create', 'orders')
  await succeeds('--group', 'orders', 'kv', 'put', 'paid', 'yes')
  await join(3)
  const spare = /^coppice_replica_up\{group="orders",replica="r4".* 1$/m
  const scrapes = await record([], spare, serving('main', 3), serving('orders', 3))
  const text = scrapes[targets[0]![1]!]!
  expect([...text.matchAll(/^coppice_epoch\{.*group="(\w+)"/gm)].map(([, group]) => group)).toEqual(['main', 'orders'])
  expect(text.match(/^process_cpu_seconds_total/gm)).toHaveLength(1)
  // A duplicate series or a repeated family would be a parse error. Exit code 3 only concerns naming conventions.
  if (PROMTOOL !== undefined)
    expect([0, 3]).toContain(spawnSync(PROMTOOL, ['check', 'metrics'], { input: text }).status)
  await doctorFinds([])
  await checkPasses()
})

test('a running host is not removed', async () => {
  expect(await first.coppice(['host', 'remove', 'r2'])).toMatchObject({
    code: 4,
    err: expect.stringContaining('still running'),
  })
  expect((await first.coppice(['host', 'remove', 'r9'])).code).toBe(3)
})

test('a lost host fires an alert although a spare replaces it, and the printed command removes it', async () => {
  await hosts[2]!.kill()
  const down = [
    /^coppice_config_server_up\{config_server="c3".* 0$/m,
    /^coppice_replica_up\{.*replica="r3".* 0$/m,
    /^coppice_member\{.*server="r4",group="orders"\} 1$/m,
    /^coppice_member\{.*server="r4",group="main"\} 1$/m,
  ]
  await record(
    ['CoppiceConfigServerDown', 'CoppiceReplicaDown', 'CoppiceScrapeFailing'],
    ...down,
    serving('main', 3),
    serving('orders', 3),
  )
  const [config, spare] = await doctorFinds(['config-servers', 'spares'])
  expect(spare).toMatchObject({
    groups: ['main', 'orders'],
    commands: [`coppice host remove r3 --data ${first.dataDir}`],
  })
  expect(await runPrinted(config!.commands[0])).toBe('removed c3, r3')
  expect(await runPrinted(config!.commands[0])).toBe('already removed')
  targets[2] = []
  await doctorFinds([])
  await record([], /^coppice_config_server_up\{config_server="c4".* 1$/m, serving('main', 3), serving('orders', 3))
})

test('groups with two of three members are reported, and a new host completes them', async () => {
  await hosts[1]!.kill()
  const firing = ['CoppiceConfigServerDown', 'CoppiceMemberMissing', 'CoppiceReplicaDown', 'CoppiceScrapeFailing']
  const settled = /^coppice_members\{group="orders",state="silent".* 0$/m
  await record(
    firing,
    /^coppice_config_server_up\{config_server="c2".* 0$/m,
    /^coppice_replica_up\{.*replica="r2".* 0$/m,
    settled,
    serving('main', 2),
    serving('orders', 2),
  )
  const [, members] = await doctorFinds(
    ['config-servers', 'members'],
    ([, found]) => !found!.effect.includes('fails over'),
  )
  expect(members!.effect).toMatch(/^Group main has 2 of 3 members.*\. Group orders has 2 of 3 members/)
  await checkPasses()
  expect(await runPrinted(members!.commands[0])).toBe('removed c2, r2')
  targets[1] = []
  await join(4)
  await doctorFinds([])
  await record([], serving('main', 3), serving('orders', 3), /^coppice_config_server_up\{config_server="c5".* 1$/m)
  const { token, url } = JSON.parse(
    await succeeds('--group', 'orders', 'token', 'create', '--scope', 'read', '-o', 'json'),
  )
  const db = await connect(url, { token })
  expect(await db.kv.get('paid')).toBe('yes')
  await db.close()
})

test('a lost majority is reported as stopped, and no suggested command needs a quorum', async () => {
  await Promise.all([hosts[3]!.kill(), hosts[4]!.kill()])
  const found = await doctorFinds(['config-servers', 'members', 'members'])
  expect(found.slice(1).map(({ cause }) => cause.split(':')[0])).toEqual([
    'group main is stopped',
    'group orders is stopped',
  ])
  expect(found[0]!.next).toContain(`coppice recover --data ${first.dataDir}`)
  expect(found.flatMap(({ commands }) => commands)).toEqual([])
  expect((await first.coppice(['status', '--check'])).code).toBe(5)
  expect((await first.coppice(['host', 'remove', 'r4', 'r5'])).code).toBe(5)
  await record(['CoppiceNoConfigLeader', 'CoppiceNoPrimary', 'CoppiceScrapeFailing'])
})

test.skipIf(PROMTOOL === undefined)(
  'on recorded metrics, the alert rules fire for each loss and at no other time',
  () => {
    expect(phases).toHaveLength(7)
    expectAlerts(PROMTOOL!, rules, phases)
    // No backup was ever taken.
    const healthy = { ...phases[1]!, minutes: 27 * 60, firing: ['CoppiceBackupMissing'] }
    const few = Object.entries(healthy.scrapes).map(([target, body]) => [
      target,
      body?.replace(/^(?!coppice_(epoch|has_primary|config_leader)\{).*\n/gm, ''),
    ])
    expectAlerts(PROMTOOL!, rules, [{ ...healthy, scrapes: Object.fromEntries(few) }])
  },
)
