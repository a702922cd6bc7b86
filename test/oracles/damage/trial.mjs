// Runs one combination on real servers: it damages their files, compares all results with the model, and checks that the
// damage heals. It uses only the clients, the command and the bytes of the files.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { rmSync } from 'node:fs'
import { connect } from '@coppice/vkv'
import { runCommand } from '../../kit/command.mjs'
import { until, within } from '../../kit/index.mjs'
import { Damage, missingAt } from './damage.mjs'
import { keysOf } from './fixture.mjs'
import { assertSame, valueOf } from './model.mjs'
import { collect, NAMES, OPERATIONS } from './operations.mjs'

const CALL_MS = 30_000
const STEP_MS = 90_000
const REPORTED_EVENTS = 8
const EXIT_PARTIAL = 8
/** After damage to one of these, a replica may stop or refuse to start. The operator then replaces it. */
export const FATAL_FILES = ['log', 'snapshot', 'metadata']

/** Whether the result of a logged write depends on values of which no copy is left. */
export const needsRecovery = (file, restart, operation) =>
  file === 'lost' && restart === 'replay' && ['etcdCompare', 'jsonCondition'].includes(operation)

export class Trial {
  #fixture
  #combination
  #random
  #onStep
  #damage
  #clients = []
  #db
  /** The replica that is allowed to stop, until it has been replaced. */
  #mayStop
  /** The keys of which no copy is left. */
  #lost = []

  constructor(fixture, combination, random, onStep) {
    this.#onStep = onStep
    this.#fixture = fixture
    this.#combination = combination
    this.#random = random
    this.#damage = new Damage(fixture, combination.how, random)
    this.cluster = fixture.cluster
    this.replicas = [...this.cluster.replicas]
    this.model = fixture.model.clone()
  }

  async run() {
    const { file, restart, operations } = this.#combination
    this.#fixture.restore()
    try {
      if (needsRecovery(file, restart, operations[0])) return await this.#checkRecovery(operations[0])
      await this.#meetDamage()
      if (file === 'lost') await this.#checkLoss()
      else await this.#checkOtherOperations()
      await this.#checkHealing()
    } finally {
      await Promise.all(this.#clients.map((client) => client.close()))
      await this.#fixture.killAll()
    }
  }

  async connect(url = this.cluster.addresses) {
    const client = await connect(url, { timeout: CALL_MS })
    this.#clients.push(client)
    return client
  }

  coppice(...args) {
    return runCommand([...args, '--config', this.cluster.addresses.join()])
  }

  async makeMembers(ids) {
    await until(`members ${ids}`, async () => (await this.cluster.admin.reconfigure(ids, randomUUID())).ok)
    await this.cluster.whole(ids)
  }

  /** Compares the primary's keys, all values that are not lost, and the jobs. */
  async checkState(db = this.#db) {
    const { kv } = db
    const keys = [...this.model.current.keys()].sort()
    assertSame(await collect(kv.keys({ from: 'primary' })), keys)
    const readable = keys.filter((key) => !this.#lost.includes(key))
    assertSame(
      await kv.getMany(readable, { from: 'primary' }),
      readable.map((key) => this.model.current.get(key)),
    )
    for (const [id, { queue, value }] of this.model.jobs) {
      const job = await db.queue(queue).get(id)
      assertSame([id, JSON.stringify(job?.data)], [id, value])
    }
    for (const at of this.model.skipped) await assert.rejects(kv.get('small', { at }), { code: 'COMPACTED' })
  }

  /** An etcd client that has seen lost writes is told to list again, by every member. */
  async #checkResumes() {
    for (const replica of this.replicas)
      for (const revision of this.model.skipped) {
        await assert.rejects(callEtcd(replica, 'range', { key: btoa('small'), revision }), /compacted/)
        assertSame(await resumeEtcdWatch(replica, 'small', revision), 'compact_revision')
      }
  }

  async replaceIfStopped() {
    const replica = this.#mayStop
    if (replica === undefined || replica.isRunning) return
    this.#mayStop = undefined
    rmSync(replica.dataDir, { recursive: true })
    await replica.start()
  }

  /** Each operation of the combination meets the damage before another can cause a repair. */
  async #meetDamage() {
    const { file, restart, operations } = this.#combination
    // Only an attempted repair shows that a value is lost.
    const isHeld = operations.length > 1 && file !== 'lost'
    const operate = (name) => (file === 'lost' ? this.#operateOnLost(name) : this.#operate(name))
    const steps = {
      start: () => this.#start(),
      kill: () => this.#fixture.killAll(),
      damage: () => this.#applyDamage(),
      operate: () =>
        this.#operateAtOnce(
          operations.filter((name) => !NAMES.copies.includes(name)),
          operate,
        ),
      copy: async () => {
        for (const name of operations) if (NAMES.copies.includes(name)) await operate(name)
      },
    }
    this.#fixture.holdRepairs(isHeld)
    for (const name of RESTARTS[restart]) await this.#step(name, steps[name], name !== 'kill' && name !== 'damage')
    const hasRepaired = ({ events }) => events.some(({ event }) => event === 'valuesRepaired')
    assert.ok(!isHeld || !this.replicas.some(hasRepaired), 'a repair was not held')
    this.#fixture.holdRepairs(false)
  }

  /** No member can repeat an acknowledged write, so all of them wait. `recover` gives up that write and the lost keys. */
  async #checkRecovery(operation) {
    const [config, survivor] = [this.cluster.configServers[0], this.#pick(this.replicas)]
    this.#fixture.holdRepairs(false)
    await this.#step('replay a write whose values are lost', async () => {
      await this.#start()
      await this.#operate(operation, 'lost')
      await this.#fixture.killAll()
      this.#applyDamage()
      await Promise.all(this.cluster.processes.map((server) => server.start()))
      await until('advice of doctor', async () => {
        assert.match((await this.coppice('doctor')).out, /"lost\/\d".*coppice\s+recover/s)
        return true
      })
    })
    await this.#step('recover', async () => {
      await this.#fixture.killAll()
      const flags = ['--yes', '--allow-data-loss', '-o', 'json']
      const { code, out, err } = await this.coppice('recover', config.dataDir, survivor.dataDir, ...flags)
      assert.equal(code, EXIT_PARTIAL, err)
      assertSame(
        JSON.parse(out).lost.map(({ key = 'a write' }) => key),
        [...this.#lost, 'a write'],
      )
      this.model = this.#fixture.model.clone()
      for (const key of this.#lost) this.model.current.delete(key)
      this.replicas = [survivor]
      await Promise.all([config.start(), survivor.start()])
      await this.checkState(await this.connect())
    })
  }

  async #start() {
    const started = await Promise.allSettled(this.replicas.map((replica) => replica.start()))
    for (const [i, { status, reason }] of started.entries())
      if (status === 'rejected' && this.replicas[i] !== this.#mayStop) throw reason
    await this.cluster.configServers[0].start()
    this.#db = await this.connect()
    await this.#db.kv.put('small', 'value')
    if (this.#mayStop === undefined) await this.cluster.whole()
  }

  /** Running replicas are paused meanwhile, so that the check of the damage does not race with its repair. */
  #applyDamage() {
    const { file } = this.#combination
    const { writes, current } = this.model
    for (const server of this.cluster.processes) server.signal('SIGSTOP')
    this.#damage[file]()
    const missing = this.replicas.map((replica) => missingAt(replica, writes))
    for (const server of this.cluster.processes) server.signal('SIGCONT')

    const gone = writes.filter((write) => missing.every((list) => list.includes(write)))
    assertSame(
      gone.map(({ key }) => key),
      file === 'lost' ? keysOf('lost') : [],
    )
    if (file === 'values')
      assert.ok(
        missing.every((list) => list.length > 0),
        'a member has no damage',
      )
    if (FATAL_FILES.includes(file)) this.#mayStop = this.#damage.victim
    this.#lost = gone.filter(({ key, value }) => current.get(key) === value).map(({ key }) => key)
  }

  #operate(name, owner = name) {
    const { model } = this
    const keys = keysOf(owner)
    const gateway = this.#pick(this.replicas.filter((replica) => replica.isRunning && replica !== this.#mayStop))
    return OPERATIONS[name]({
      trial: this,
      db: this.#db,
      kv: this.#db.kv,
      quotas: this.#db.quotas,
      etcd: (path, body) => callEtcd(gateway, path, body),
      model,
      prefix: `${owner}/`,
      keys,
      values: keys.map((key) => model.current.get(key)),
      firstValues: keys.map((key) => model.firstWriteOf(key).value),
    })
  }

  /** An operation on lost values gives the model's result, or else has no effect and names one of their keys. */
  async #operateOnLost(name) {
    await this.#operate(name, 'lost').catch((error) => {
      if (!this.#lost.some((key) => namesLostKey(error, key))) throw error
    })
    this.#lost = this.#lost.filter((key) => this.model.current.get(key) === this.model.firstWriteOf(key).value)
  }

  /** These race with the repairs. A write is not repeated, because it has changed its keys. */
  async #checkOtherOperations() {
    const { file, operations } = this.#combination
    const isDue = (name) =>
      file === 'lost' || !operations.includes(name) || [...NAMES.reads, ...NAMES.history].includes(name)
    const names = NAMES.all.filter((name) => !NAMES.copies.includes(name) && isDue(name))
    await this.#step('run the other operations', () => this.#operateAtOnce(names))
    await this.#step('compare all keys', () => this.checkState())
    await this.#step('resume after lost writes', () => this.#checkResumes())
  }

  async #operateAtOnce(names, operate = (name) => this.#operate(name)) {
    const results = await Promise.allSettled(names.map((name) => within('result', operate(name))))
    const failures = results.flatMap(({ status, reason }, i) => (status === 'rejected' ? `${names[i]}: ${reason}` : []))
    if (failures.length > 0) throw new Error(failures.join('\n'))
  }

  async #checkLoss() {
    const { kv } = this.#db
    await this.#step('read the lost keys', async () => {
      for (const key of this.#lost) await assert.rejects(kv.get(key), (error) => namesLostKey(error, key))
    })
    await this.#step('ask doctor', () =>
      until('report of the lost keys', async () => {
        const { out } = await this.coppice('doctor')
        for (const key of this.#lost) assert.ok(out.includes(key), out)
        return true
      }),
    )
    await this.#checkOtherOperations()
    await this.#step('cure the lost keys', async () => {
      const [deleted, large, small] = keysOf('lost')
      await kv.delete(deleted)
      this.model.current.delete(deleted)
      for (const [key, value] of [
        [large, valueOf('cured', 2_000)],
        [small, 'cured'],
      ]) {
        await kv.put(key, value)
        this.model.current.set(key, value)
      }
      this.#lost = []
      await this.checkState()
      await until('end of the report', async () => !(await this.coppice('doctor')).out.includes('lost/'))
    })
  }

  async #checkHealing() {
    const { cluster, model, replicas } = this
    if (this.#mayStop !== undefined) await this.#step('restart or replace the victim', () => this.#renewVictim())
    // A pass of the scrubber may be hours away. `verify` finds the same damage, and nobody asks for a repair.
    await this.#step('verify', () =>
      until('successful verify', async () => {
        const { code, out, err } = await this.coppice('verify')
        assert.equal(code, 0, out + err)
        return true
      }),
    )
    await this.#step('find every value in the files of every member', () =>
      until('repair', () => {
        const live = model.writes.filter(({ key, value }) => model.current.get(key) === value || model.jobs.has(key))
        for (const replica of replicas)
          assertSame([replica.id, ...missingAt(replica, live).map(({ key }) => key)], [replica.id])
        return true
      }),
    )
    const last = this.#pick(replicas.filter((replica) => replica !== this.#damage.victim))
    await this.#step(`leave ${last.id} alone, and restart it`, async () => {
      await this.makeMembers([last.id])
      this.replicas = [last]
      await Promise.all(replicas.map((replica) => (replica === last ? replica.stop() : replica.kill())))
      await last.start()
      await cluster.whole([last.id])
      await this.checkState()
      await this.#checkResumes()
      for (const name of NAMES.history) await this.#operate(name)
    })
  }

  /** A running replica may notice the damage only at its next start. */
  async #renewVictim() {
    await this.#mayStop.kill()
    await Promise.allSettled([this.#mayStop.start()])
    await until('three members', async () => {
      await this.replaceIfStopped()
      const statuses = this.replicas.map(({ address }) =>
        this.cluster.admin.status(address, 'replica', { timeout: 1_000 }),
      )
      return (await Promise.all(statuses)).every(({ role }) => role === 'primary' || role === 'backup')
    })
  }

  async #step(name, work, mustRun = true) {
    this.#onStep(name)
    try {
      await within('end of the step', Promise.resolve(work()), STEP_MS)
      const stopped = this.replicas.filter((replica) => !replica.isRunning && replica !== this.#mayStop)
      if (mustRun && stopped.length > 0) throw new Error(`${stopped.map(({ id }) => id)} stopped`)
    } catch (error) {
      const lines = [
        `the step "${name}" (${this.#combination.operations}) failed: ${error}`,
        error.cause?.message,
        ...this.replicas.map(describe),
      ]
      throw new Error(lines.filter(Boolean).join('\n'), { cause: error })
    }
  }

  #pick(items) {
    return items[Math.floor(this.#random() * items.length)]
  }
}

/** The first steps of a trial. A kill ends all servers at once. */
export const RESTARTS = {
  running: ['start', 'damage', 'operate', 'copy'],
  stopped: ['damage', 'start', 'operate', 'copy'],
  /** The replay of the log meets the damage. */
  replay: ['start', 'operate', 'kill', 'damage', 'start', 'copy'],
  /** The repairs are interrupted. */
  killed: ['start', 'damage', 'operate', 'copy', 'kill', 'start'],
}

/** A timeout names its key too, but does not tell the caller that waiting is useless. */
function namesLostKey({ code, message }, key) {
  return code !== 'ERR_ASSERTION' && code !== 'TIMEOUT' && message.includes(key)
}

const callEtcd = async (replica, path, body) => (await postEtcd(replica, `kv/${path}`, body)).json()

/** Returns whether the watch gets events, or is canceled. */
async function resumeEtcdWatch(replica, key, revision) {
  const { body } = await postEtcd(replica, 'watch', { create_request: { key: btoa(key), start_revision: revision } })
  let text = ''
  for await (const part of body.pipeThrough(new TextDecoderStream())) {
    text += part
    const [outcome] = /events|compact_revision/.exec(text) ?? []
    if (outcome !== undefined) return outcome
  }
  return undefined
}

async function postEtcd({ address }, path, body) {
  const response = await fetch(`http://${address}/v3/${path}`, {
    method: 'POST',
    // A kept connection would outlive its server.
    headers: { connection: 'close' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(CALL_MS),
  })
  if (!response.ok) throw new Error(`etcd's ${path} gave ${response.status}: ${await response.text()}`)
  return response
}

function describe({ id, isRunning, events, err }) {
  const names = events.slice(-REPORTED_EVENTS).map(({ event }) => event)
  return `  ${id} logged ${names.join(' ')}${isRunning ? '' : `, and stopped: ${err.slice(-2_000)}`}`
}
