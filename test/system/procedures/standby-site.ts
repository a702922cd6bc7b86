// Two sites with one of the manual's two layouts with a standby, and the procedures that concern the layout.
import { join } from 'node:path'
import type { Finding } from '@coppice/monitoring/diagnostics'
import { readMachine } from '@coppice/server/internal/host'
import { expect } from 'vitest'
import type { Host } from '../support/host.ts'
import { layoutOf, succeeds } from '../support/sized-cluster.ts'
import { eventually, expectNoAdvice, serversOf, Site } from './site.ts'

/** `far voter`: the third host is a named standby. `far copy`: a fourth host has joined with `--standby`. */
export type Layout = 'far voter' | 'far copy'
export const STANDBY_PROCEDURES = ['replaceNear', 'replaceFar', 'recover', 'restore', 'rotate', 'move'] as const
export type StandbyProcedure = (typeof STANDBY_PROCEDURES)[number]

const GROUPS = ['main', 'orders']
const isFar = ({ dataDir }: Host): boolean => readMachine(dataDir)!.zone === 'far'
const idsOf = (hosts: readonly Host[]): string[] => hosts.map((host) => serversOf(host)[1].id).toSorted()

export class StandbySite extends Site {
  readonly #layout: Layout

  constructor(layout: Layout, random: () => number, release?: string) {
    super(random, release)
    this.#layout = layout
  }

  async setUp(): Promise<void> {
    await this.start((index) => ['--zone', index === 2 && this.#layout === 'far voter' ? 'far' : 'near'])
    await (this.#layout === 'far voter' ? this.#nameMembers() : this.#joinFar())
    await succeeds(this.running, 'group', 'create', 'orders')
    await this.untilLayout()
  }

  async play(procedure: StandbyProcedure): Promise<void> {
    await {
      replaceNear: () => this.#replace(this.pick(this.#near)),
      replaceFar: () => this.#replace(this.#far),
      recover: () => this.#recover(),
      restore: () => this.#restore(),
      rotate: () => this.rotateCa(),
      move: () => this.#moveAndReturn(),
    }[procedure]()
    await this.untilLayout()
    await expectNoAdvice(this.hosts)
    await this.#followAdvice()
    await this.untilLayout()
  }

  /** Waits until only the near hosts are members, and the far host has a new write of every group. */
  async untilLayout(): Promise<void> {
    await this.#untilMembers(this.#near)
    await eventually('voters', async () =>
      expect(idsOf(await this.voters())).toEqual(idsOf(this.#layout === 'far voter' ? this.hosts : this.#near)),
    )
    await this.write()
    const [key, far] = [this.written.at(-1)!, this.#far]
    await succeeds(this.running, 'kv', 'put', key, 'yes', '--group', 'orders')
    for (const group of GROUPS)
      await eventually(`copy of ${group} at the far host`, async () => {
        const { processes } = JSON.parse(await succeeds(far, 'status', '--group', group, '-o', 'json'))
        const [, { id }] = serversOf(far)
        expect(processes).toContainEqual(expect.objectContaining({ id, standbyLagMs: expect.any(Number) }))
        const listed = await succeeds(far, 'kv', 'get', key, '--stale', '--group', group)
        expect(listed).toContain('yes')
      })
  }

  get #near(): Host[] {
    return this.hosts.filter((host) => !isFar(host))
  }

  get #far(): Host {
    return this.hosts.find(isFar)!
  }

  #untilMembers(hosts: readonly Host[]): Promise<void> {
    const members = Object.fromEntries(GROUPS.map((group) => [group, idsOf(hosts).join(' ')]))
    return eventually(`members ${idsOf(hosts)}`, async () =>
      expect(await layoutOf(this.running)).toMatchObject(members),
    )
  }

  /** Runs every command of `doctor` that changes the members. */
  async #followAdvice(): Promise<void> {
    const findings: Finding[] = (await this.report('doctor')).findings
    for (const command of findings.flatMap(({ commands = [] }) => commands))
      if (/^coppice (reconfigure|replica|size|host (promote|demote))/.test(command))
        await succeeds(this.running, ...command.split(' ').slice(1))
  }

  #nameMembers(members = this.#near, standbys = [this.#far]): Promise<void> {
    const command = ['reconfigure', '--to', idsOf(members).join(), '--standby', idsOf(standbys).join()]
    return eventually('named members', () => succeeds(this.running, ...command))
  }

  #joinFar(): Promise<void> {
    return this.join('--zone', 'far', ...(this.#layout === 'far copy' ? ['--standby'] : []))
  }

  async #lose(hosts: readonly Host[]): Promise<void> {
    this.hosts = this.hosts.filter((host) => !hosts.includes(host))
    await Promise.all(hosts.map((host) => host.remove()))
  }

  async #replace(lost: Host): Promise<void> {
    const [ids, wasFar] = [idsOf([lost]), isFar(lost)]
    await this.#lose([lost])
    await succeeds(this.running, 'host', 'remove', ...ids)
    await this.#followAdvice()
    await (wasFar ? this.#joinFar() : this.join('--zone', 'near'))
  }

  async #backUp(): Promise<string> {
    const file = join(this.dir, `backup-${this.written.length}`)
    await succeeds(this.#near[0]!, 'backup', file, '--plaintext-ca-key')
    return file
  }

  async #recover(): Promise<void> {
    const [far, count, cas] = [this.#far, this.#near.length, this.trustedCas()]
    const caFrom = this.#layout === 'far copy' ? ['--ca-from', await this.#backUp()] : []
    await this.#lose(this.#near)
    await far.stop('SIGINT')
    await far.start(['recover', '--yes', '--allow-data-loss', ...caFrom, '-o', 'json'])
    expect(this.trustedCas()).toEqual(cas)
    for (let i = 0; i < count; i++) await this.join('--zone', 'near', ...(count === 3 ? ['--standby'] : []))
    if (this.#layout === 'far copy') return this.#moveVotes(this.#near, [far])
    await this.#untilMembers(this.hosts)
    await this.#nameMembers()
  }

  async #restore(): Promise<void> {
    const file = await this.#backUp()
    await this.#lose(this.hosts)
    await this.add(['init', '--restore', file, '--zone', 'near'])
    for (let i = 0; i < (this.#layout === 'far copy' ? 2 : 1); i++) await this.join('--zone', 'near')
    await this.#joinFar()
    if (this.#layout === 'far copy') return
    await this.#untilMembers(this.hosts)
    await this.#nameMembers()
  }

  async #moveVotes(to: readonly Host[], from: readonly Host[]): Promise<void> {
    await succeeds(this.running, 'host', 'promote', ...idsOf(to))
    await succeeds(this.running, 'host', 'demote', ...idsOf(from))
  }

  async #moveAndReturn(): Promise<void> {
    const [near, far] = [this.#near, [this.#far]]
    const move = (to: Host[], from: Host[]): Promise<void> =>
      this.#layout === 'far voter' ? this.#nameMembers(to, from) : this.#moveVotes(to, from)
    await move(far, near)
    await this.#untilMembers(far)
    await expectNoAdvice(this.hosts, { isOnOneHost: true })
    await this.write()
    await move(near, far)
  }
}
