// Draws deployments at random: the hosts in any order, with one of them forgotten, a module withdrawn or corrected, and
// clients of every module so far. The replicas are real cores with real directories of stored code. The oracle knows only
// which module each host was given, and predicts from the manual's rules what every call returns and what `status` names.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { problemsOf } from '@coppice/monitoring/diagnostics'
import { command, hostStored, storedVersions, type AnyDefinition } from '@coppice/machine'
import type { ProcessStatus } from '@coppice/protocol'
import type { StateMachine } from '@coppice/replica'
import { nodeBytes } from '@coppice/runtime'
import { expect } from 'vitest'
import { z } from 'zod'
import { decodeReply, encodeCall, encodeSetClock } from '../../../packages/machine/src/core/wire.ts'
import { seeded } from '../../kit/random.mjs'
import { packed } from '../../replica/support/clerk.ts'
import { change, startCluster, type Setup } from '../../replica/support/setup.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const HOSTS = ['a', 'b', 'c']
const DEPLOYMENTS = 4
/** Long enough for the primary to ask the members twice. */
const SETTLE_MS = 2_200

/** Every module has its own `id`, which its command and its steps leave behind. Its input has `id` fields with defaults. */
interface Module {
  readonly id: number
  readonly version: number
  readonly steps: readonly number[]
}
const FIRST: Module = { id: 0, version: 1, steps: [] }

const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i)
const schemaOf = ({ id }: Module) =>
  z.object(Object.fromEntries(range(1, id).map((i) => [`fee${i}`, z.number().default(1)])))

function definitionOf(module: Module): AnyDefinition {
  const { id, version, steps } = module
  const pay = command(schemaOf(module), (s: Any, input) => {
    for (const i of range(1, id)) s.balance += input[`fee${i}`]
    // In later modules, this change is large enough for log format 8 to encode it differently.
    s.receipt = `${id}`.repeat(2_000 * id)
    return { by: id, balance: s.balance, steps: s.steps }
  })
  const upgrade = Object.fromEntries(steps.map((step) => [step, (s: Any) => void s.steps.push(`${step} of ${id}`)]))
  const initial = () => ({ balance: 0, steps: [] })
  return { name: 'till', version, initial, commands: { pay }, upgrade } as Any
}

/** The rules of the manual. */
class Model {
  version = 1
  balance = 0
  readonly steps: string[] = []
  /** The modules that each host has kept, oldest first. The last one is deployed. */
  readonly modules = new Map(HOSTS.map((host) => [host, [FIRST]]))

  deploy(host: string, module: Module): void {
    this.modules.set(host, [...this.modules.get(host)!.filter(({ version }) => version < module.version), module])
    if (this.difference !== undefined) return
    this.steps.push(...this.#pendingSteps(host))
    this.version = module.version
  }

  deployedOn(host: string): Module {
    return this.modules.get(host)!.at(-1)!
  }

  runningOn(host: string): Module {
    return this.modules.get(host)!.find(({ version }) => version === this.version)!
  }

  /** A part of what `status` must say. */
  get difference(): string | undefined {
    if (new Set(HOSTS.map((host) => this.deployedOn(host))).size > 1) return 'have different code'
    return new Set(HOSTS.map((host) => this.#pendingSteps(host).join())).size > 1 ? 'lacks upgrade steps' : undefined
  }

  #pendingSteps(host: string): string[] {
    return range(this.version + 1, this.deployedOn(host).version).flatMap((step) => {
      const source = this.modules.get(host)!.findLast(({ steps }) => steps.includes(step))
      return source === undefined ? [] : [`${step} of ${source.id}`]
    })
  }
}

/** Three members on a simulated network. */
class Group {
  readonly setup: Setup
  readonly #root: string
  readonly #files = new Map<string, AnyDefinition>()
  readonly #makers = new Map<string, () => StateMachine>()
  #requestId = 0

  constructor(root: string, seed: number, mutate?: (machine: StateMachine) => void) {
    this.#root = root
    for (const host of HOSTS) this.#install(host, FIRST)
    const makeMachine = (host: string): Any => {
      const machine = this.#makers.get(host)!()
      mutate?.(machine)
      return machine
    }
    // Half of the groups begin in log format 7, and each host gets format 8 with its first deployment.
    this.setup = startCluster({ seed, makeMachine, digest: 'till/1', newestLogFormat: 7 + (seed % 2) })
    this.setup.c.newestLogFormat = undefined
    this.setup.c.run(SETTLE_MS)
    this.call('a', encodeSetClock(1, 1))
  }

  deploy(host: string, module: Module, primary: string): void {
    const { c, config } = this.setup
    config.digest = this.statusOf(host).machine!
    c.crash(host)
    this.#install(host, module)
    c.start(host)
    change(this.setup, [primary, ...HOSTS.filter((each) => each !== primary)])
    c.run(SETTLE_MS)
  }

  call(primary: string, operation: Uint8Array): unknown {
    const id = ++this.#requestId
    const { clerkId } = this.setup.clerk
    const request = {
      kind: 'requests',
      clerkId,
      firstRequestId: id,
      firstIncomplete: id,
      count: 1,
      ops: packed([operation]),
    }
    const { buffer, start, end } = this.#ask(primary, request, 'replies').replies
    this.setup.c.run(100)
    // A reply follows its kind and its length.
    return decodeReply(buffer.subarray(start + 5, end), nodeBytes)
  }

  statusOf(host: string): ProcessStatus {
    return this.#ask(host, { kind: 'status', requestId: 1 }, 'statusAnswer').status
  }

  get problems(): string[] {
    const replicas = HOSTS.map((id) => {
      const { role, machine, code, conditions, uptimeMs } = this.statusOf(id)
      return { id, kind: 'replica', role, machine, code, conditions, uptimeMs } as const
    })
    const state: Any = { ...this.setup.config.configuration, wanted: HOSTS.length, formerConfigServers: [] }
    return problemsOf(state, [{ id: 'c1', kind: 'config', role: 'leader' }, ...replicas], 'server')
  }

  #ask(host: string, message: Any, answerKind: string): Any {
    const { c, clerk } = this.setup
    const answer = () => clerk.replies.find(({ kind }) => kind === answerKind)
    clerk.replies.length = 0
    c.client(host, clerk.connection, message)
    expect(
      c.run(1_000, () => answer() !== undefined),
      `${host} answers ${message.kind}`,
    ).toBe(true)
    return answer()
  }

  /** Does what a server does with its module, apart from compiling it. */
  #install(host: string, module: Module): void {
    const code = { directory: join(this.#root, host), name: 'till', deployed: module.version }
    const pathOf = (version: number): string => join(code.directory, `till-${version}`)
    mkdirSync(code.directory, { recursive: true })
    writeFileSync(`${pathOf(module.version)}.mjs`, '')
    writeFileSync(`${pathOf(module.version)}.json`, JSON.stringify({ sources: `c0de${module.id}` }))
    this.#files.set(pathOf(module.version), definitionOf(module))
    const versions = storedVersions(code).filter((version) => version <= module.version)
    const stored = versions.map((version) => this.#files.get(pathOf(version))!)
    const { inSimulation } = hostStored(stored, stored.slice(-1), code) as Any
    this.#makers.set(host, () => inSimulation(nodeBytes, expect.fail))
  }
}

/** Throws at the first difference. Returns the situations that have occurred. `root` is a directory for this run. */
export function checkDeployments(root: string, seed: number, mutate?: (machine: StateMachine) => void): string[] {
  const random = seeded(seed)
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!
  const [model, group] = [new Model(), new Group(root, seed, mutate)]
  const modules = [FIRST]
  const situations: string[] = []
  let story = `seed ${seed}`

  const release = (version: number, isComplete = random() < 0.4): Module => {
    modules.push({ id: modules.length, version, steps: range(2, version).slice(isComplete ? 0 : -1) })
    return modules.at(-1)!
  }
  const shuffled = (): string[] =>
    HOSTS.map((host) => [random(), host] as const)
      .sort(([a], [b]) => a - b)
      .map(([, host]) => host)
  const rollOut = (module: Module, hosts = shuffled()): void => {
    for (const host of hosts) {
      const [primary, stepsBefore] = [pick(HOSTS), model.steps.length]
      story += `\n${JSON.stringify(module)} on ${host}, primary ${primary}`
      model.deploy(host, module)
      group.deploy(host, module, primary)
      const { difference, steps } = model
      const by = model.runningOn(primary).id
      const reply = group.call(primary, encodeCall('pay', schemaOf(pick(modules)).parse({}), 1, nodeBytes))
      expect(reply, story).toEqual({ kind: 'done', value: { by, balance: (model.balance += by), steps } })
      expect(group.problems, story).toEqual(difference === undefined ? [] : [expect.stringContaining(difference)])
      if (difference !== undefined) situations.push(difference)
      if (steps.slice(stepsBefore).some((step) => !step.endsWith(` ${module.id}`))) situations.push('a stored step')
    }
  }

  for (let i = 0; i < DEPLOYMENTS; i++) {
    const newest = Math.max(...HOSTS.map((host) => model.deployedOn(host).version))
    const module = release(newest + pick([0, 1, 1]))
    const rest = shuffled()
    const first = rest.splice(0, pick([1, 2]))
    const course = pick(['completed', 'forgotten', 'withdrawn', 'corrected', 'overtaken'])
    rollOut(module, first)
    if (course === 'completed') rollOut(module, rest)
    else if (course === 'withdrawn') rollOut(model.runningOn(rest[0]!), first)
    else if (course === 'corrected') rollOut(release(module.version))
    else if (course === 'overtaken') {
      const next = release(module.version + 1)
      rollOut(next, first)
      rollOut(module, rest)
      rollOut(next, rest)
    }
  }
  // The advice of `doctor` ends every difference.
  rollOut(release(Math.max(...modules.map(({ version }) => version)), true))
  const { c } = group.setup
  expect(group.problems, story).toEqual([])
  expect(new Set(HOSTS.map((host) => c.server(host).machine.hash())).size, story).toBe(1)
  const formats = c.events.flatMap(({ name, fields }) =>
    name === 'versionSwitched' ? [`${fields['version']}`.split(' ')[1]] : [],
  )
  return [...situations, [...new Set(formats)].join(' to '), ...c.events.map(({ name }) => name)]
}
