// An operator who takes seeded random steps on a deployment, most of them mistakes, and follows all printed advice.
import { join } from 'node:path'
import { SeededRandom, supersedes } from '@coppice/protocol'
import { expect } from 'vitest'
import { readMachine } from '@coppice/server/internal/host'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { interrupt } from './interrupt.ts'
import {
  backedUp,
  boot,
  caOf,
  clusterOf,
  type Deployment,
  emptyHost,
  heal,
  invite,
  joinHost,
  keysOf,
  LAB,
  newHost,
  partition,
  recoveriesOf,
  retire,
  runningHosts,
  settle,
  skew,
  SLOTS,
  untilWhole,
  write,
} from './deployment.ts'

export const STEP_KINDS = [
  'partition',
  'heal',
  'settle',
  'recover',
  'cut off and recover',
  'restore',
  'backup',
  'rehearsal',
  'new cluster with the old environment',
  'CA rotation',
  'clock step',
  'copy beside its host',
  'clone of all hosts',
] as const
export type StepKind = (typeof STEP_KINDS)[number]

/** Certificates must stay valid by the true time, and they are backdated by an hour. */
const SKEWS_MS = [-10 * 86_400_000, 50 * 60_000]
/** About the number of steps (see kill-at.cjs) of each command. */
const COMMAND_STEPS = { recover: 32, restore: 28, backup: 10, rotation: 14 }

export class Operator {
  /** The steps so far, with their outcomes. */
  readonly log: string[] = []
  readonly #deployment: Deployment
  readonly #random: SeededRandom
  /** The kinds that are left before any kind is repeated. */
  #deck: StepKind[] = []
  /** The production clusters so far. */
  readonly #clusters = new Set<string>()
  /** The CA of the newest cluster. What has only an older one cannot fence that cluster, as the runbook says. */
  #ca: string | undefined
  #hasNewCa = false
  /** A backup that was taken by hand, under the current CA. */
  #file: string | undefined
  #files = 0

  constructor(deployment: Deployment, seed: number) {
    this.#deployment = deployment
    this.#random = new SeededRandom(seed)
  }

  async begin(): Promise<void> {
    const [first] = runningHosts(this.#deployment)
    this.#ca = caOf(first!)
    await this.#noteCluster(first!)
  }

  /**
   * Takes a step, and then lets the application write through some of the hosts. A step that the current state does not
   * allow is taken again after the deployment has been repaired, and must take effect then.
   */
  async step(kind = this.#draw()): Promise<void> {
    const deployment = this.#deployment
    const slot = this.#pick(SLOTS)
    // Drawn for every step, so that the sequence of steps does not depend on their outcomes.
    const killAt = this.#pick([undefined, this.#random.next()])
    const skewMs = this.#pick(SKEWS_MS)
    const urls = [[slot], SLOTS.filter((each) => each !== slot), SLOTS].slice(0, this.#pick([2, 2, 3]))
    const steps: Record<StepKind, () => Promise<boolean> | boolean> = {
      partition: () => (partition(deployment, slot), true),
      heal: () => (heal(deployment), true),
      settle: () => this.#repair().then(() => true),
      // The other hosts are down, and return when the deployment settles.
      recover: () =>
        this.#recover(slot, killAt, () => Promise.all(runningHosts(deployment).map((host) => host.kill()))),
      'cut off and recover': () => this.#recover(slot, killAt, () => partition(deployment, slot)),
      restore: () => this.#restore(slot, killAt),
      backup: () => this.#backUp(slot, killAt),
      rehearsal: () => this.#experiment(this.#source()),
      'new cluster with the old environment': () => this.#experiment([]),
      'CA rotation': () => this.#rotate(slot, killAt),
      'clock step': () => (skew(deployment, slot, skewMs), this.#reboot(slot)),
      'copy beside its host': () => this.#startCopy(slot),
      'clone of all hosts': () => this.#cloneAll(),
    }
    this.log.push(`${kind} at host ${slot}`)
    if (!(await steps[kind]())) {
      this.log.push('  not possible; the deployment is repaired first')
      await this.#repair()
      if (this.#source() === undefined) await this.#backUp(slot, undefined)
      expect(await steps[kind](), `${kind} on a healthy deployment`).toBe(true)
    }
    const written = await Promise.all(urls.map((slots) => write(deployment, slots)))
    this.log.push(`  writes through ${urls.map((slots, i) => `${slots.join('+')}: ${written[i]}`).join(', ')}`)
  }

  /** Deletes every host that does not belong to the serving cluster, after doing what it says. */
  async settleAndCheck(): Promise<void> {
    const deployment = this.#deployment
    await settle(deployment)
    for (const host of [...deployment.hosts.values(), ...deployment.displaced.keys()])
      if (!host.isRunning) await retire(deployment, host)
    this.log.push(`  the cluster has ${runningHosts(deployment).length} of ${SLOTS.length} hosts`)
    await this.#noteCluster(runningHosts(deployment)[0]!)
    const keys = await keysOf(deployment)
    const elsewhere = deployment.acknowledged.filter((key) => !keys.includes(key))
    this.log.push(
      `  ${elsewhere.length} of ${deployment.acknowledged.length} acknowledged writes are not in the cluster`,
    )
    expect(elsewhere.filter((key) => !deployment.exported.has(key))).toEqual([])
    expect(keys).not.toContain('lab/1')
  }

  #draw(): StepKind {
    if (this.#deck.length === 0) this.#deck = [...STEP_KINDS]
    return this.#deck.splice(Math.floor(this.#random.next() * this.#deck.length), 1)[0]!
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random.next() * choices.length)]!
  }

  /** Runs a command and kills it, unless `killAt`, which is a fraction of its steps, is undefined. */
  async #interrupt(host: Host, command: keyof typeof COMMAND_STEPS, args: string[], killAt: number | undefined) {
    if (killAt === undefined) return
    const step = 1 + Math.floor(killAt * COMMAND_STEPS[command])
    const hasEnded = await interrupt(host, args, step, command === 'backup' || command === 'rotation')
    this.log.push(`  ${hasEnded ? 'ended before' : 'killed at'} step ${step}`)
  }

  async #reboot(slot: number): Promise<boolean> {
    const host = this.#deployment.hosts.get(slot)
    if (host?.isRunning !== true) return false
    await host.kill()
    await boot(host)
    return true
  }

  /** Gives every flag that a message asks for, except --force. */
  async #recover(slot: number, killAt: number | undefined, isolate: () => unknown): Promise<boolean> {
    const deployment = this.#deployment
    const host = deployment.hosts.get(slot)
    if (host === undefined || caOf(host) !== this.#ca) return false
    await isolate()
    await host.kill()
    const args = ['recover', '--yes', '--allow-data-loss', '--no-start']
    const before = recoveriesOf(host)
    await this.#interrupt(host, 'recover', args, killAt)
    // The operator first tries whether the host starts.
    if (killAt !== undefined) await boot(host)
    if (recoveriesOf(host) === before) {
      await host.kill()
      const { code, err } = await host.coppice(args)
      if (code !== 0) this.log.push(`  refused: ${err.trim()}`)
      await boot(host)
    }
    await this.#noteCluster(host)
    return recoveriesOf(host) > before
  }

  /** All hosts go down, and the operator takes them for lost. They return when the deployment settles. */
  async #restore(slot: number, killAt: number | undefined): Promise<boolean> {
    const deployment = this.#deployment
    const source = this.#source()
    if (source === undefined) return false
    await Promise.all(runningHosts(deployment).map((host) => host.kill()))
    const args = ['init', '--listen', deployment.network.addressOf(slot), ...source]
    const host = newHost(deployment, slot)
    await this.#interrupt(host, 'restore', args, killAt)
    await host.start(args).catch((error: Error) => {
      expect(error.message).toContain('start it with "coppice run"')
      return boot(host)
    })
    await this.#noteCluster(host)
    return true
  }

  /** The arguments that restore the newest production cluster that has a backup. */
  #source(): string[] | undefined {
    const { location, identity } = this.#deployment
    if (this.#hasNewCa) return this.#file === undefined ? undefined : ['--restore', this.#file, '--identity', identity]
    const cluster = newestOf(backedUp(this.#deployment).filter((id) => this.#clusters.has(id)))
    return cluster === undefined ? undefined : ['--restore', location, '--cluster', cluster, '--identity', identity]
  }

  async #backUp(slot: number, killAt: number | undefined): Promise<boolean> {
    const deployment = this.#deployment
    const host = deployment.hosts.get(slot)
    if (host?.isRunning !== true || caOf(host) !== this.#ca) return false
    // A killed command must leave the previous file intact.
    const backUpTo = (file: string) => [
      'backup',
      file,
      '--encrypt-to',
      deployment.recipient,
      '--identity',
      deployment.identity,
      '--timeout',
      '10s',
      '-o',
      'json',
    ]
    const file = join(deployment.dir, `${++this.#files}.backup`)
    const { code, out, err } = await host.coppice(backUpTo(file))
    if (code !== 0 || JSON.parse(out).caKey !== true) {
      this.log.push(`  no backup with the CA's key: ${err.trim()}`)
      return false
    }
    await this.#interrupt(host, 'backup', backUpTo(file), killAt)
    expect(await host.coppice(['backup', 'verify', file, '--identity', deployment.identity])).toMatchObject({ code: 0 })
    this.#file = file
    return true
  }

  /** Starts a cluster on the spare host, with production's environment, and lets its schedule run. */
  async #experiment(source: string[] | undefined): Promise<boolean> {
    if (source === undefined) return false
    const deployment = this.#deployment
    const host = newHost(deployment, LAB)
    await host.start(['init', '--listen', deployment.network.addressOf(LAB), ...source])
    expect(await host.coppice(['kv', 'put', 'lab/1', 'test data', '--timeout', '60s'])).toMatchObject({ code: 0 })
    const clusterId = await until('the id of the experiment', () => clusterOf(deployment, host))
    await until('a backup of the experiment', () => backedUp(deployment).includes(clusterId), 120_000)
    await host.remove()
    for (const { err } of deployment.hosts.values()) expect(err).not.toContain(`replaced by ${clusterId}`)
    return true
  }

  /** Copies the disks of these hosts of a repaired deployment to the spare host. The originals then get newer data. */
  async #copy(slots: readonly number[]): Promise<Host[]> {
    const deployment = this.#deployment
    await this.#repair()
    const originals = slots.map((slot) => deployment.hosts.get(slot)!)
    await until('each host to know all', () =>
      originals.every(({ dataDir }) => readMachine(dataDir)!.configServers.length === 3),
    )
    await Promise.all(originals.map((host) => host.stop()))
    const copies = originals.map((host) => emptyHost(deployment, LAB, slots.length === 1).copyFrom(host))
    await Promise.all(originals.map((host) => boot(host)))
    await untilWhole(deployment)
    await write(deployment)
    return copies
  }

  async #startCopy(slot: number): Promise<boolean> {
    const deployment = this.#deployment
    const copy = (await this.#copy([slot]))[0]!
    const { code, err } = await copy.coppice(['run', '--listen', deployment.network.addressOf(LAB)])
    expect([code, err]).toEqual([4, expect.stringContaining(`already runs at ${deployment.network.addressOf(slot)}`)])
    expect(runningHosts(deployment)).toHaveLength(SLOTS.length)
    await copy.remove()
    return true
  }

  /** Runs a test cluster from copies of all hosts, without backups, as the message of a refused copy advises. */
  async #cloneAll(): Promise<boolean> {
    const deployment = this.#deployment
    const clones = await this.#copy(SLOTS)
    const at = (i: number): string => `${deployment.network.addressOf(LAB)}:${7201 + i}`
    const peers = clones.map(({ dataDir }, i) => `${readMachine(dataDir)!.configServer.id}=${at(i)}`).join()
    await Promise.all(clones.map((clone, i) => clone.start(['run', '--listen', at(i), '--peers', peers])))
    expect(await clones[0]!.coppice(['kv', 'put', 'lab/1', 'test data', '--timeout', '60s'])).toMatchObject({ code: 0 })
    await Promise.all(clones.map((clone) => clone.remove()))
    expect(runningHosts(deployment)).toHaveLength(SLOTS.length)
    expect(await keysOf(deployment)).not.toContain('lab/1')
    return true
  }

  async #rotate(slot: number, killAt: number | undefined): Promise<boolean> {
    const deployment = this.#deployment
    const host = deployment.hosts.get(slot)
    if (host?.isRunning !== true || (await clusterOf(deployment, host)) !== newestOf([...this.#clusters])) return false
    const before = this.#ca
    await this.#interrupt(host, 'rotation', ['certs', 'rotate-ca'], killAt)
    let ran = await host.coppice(['certs', 'rotate-ca'])
    if (ran.code === 0) ran = await host.coppice(['certs', 'rotate-ca', '--drop-old'])
    if (ran.code !== 0) this.log.push(`  refused: ${ran.err.trim()}`)
    await this.#noteCluster(host)
    if (this.#ca !== before) await this.#backUp(slot, undefined)
    return ran.code === 0
  }

  async #noteCluster(host: Host): Promise<void> {
    const clusterId = host.isRunning ? await clusterOf(this.#deployment, host) : undefined
    if (clusterId === undefined) return
    this.#clusters.add(clusterId)
    const ca = caOf(host)
    if (ca === this.#ca || clusterId !== newestOf([...this.#clusters])) return
    ;[this.#ca, this.#hasNewCa, this.#file] = [ca, true, undefined]
  }

  async #repair(): Promise<void> {
    await this.settleAndCheck()
    const deployment = this.#deployment
    for (const slot of SLOTS)
      if (!deployment.hosts.has(slot)) await joinHost(deployment, slot, await invite(runningHosts(deployment)[0]!))
    await untilWhole(deployment)
  }
}

function newestOf(ids: readonly string[]): string | undefined {
  return ids.toSorted((a, b) => (supersedes(a, b) ? -1 : 1))[0]
}
