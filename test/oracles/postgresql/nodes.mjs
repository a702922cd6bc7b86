// PostgreSQL nodes on this host. Each runs under its own Patroni, which finds the others through the etcd API of a
// Coppice cluster. It needs the programs `patroni`, `postgres` and `psql`, from the Debian packages patroni and
// postgresql.
import { execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chownSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { binOfPostgres, ownerOfPostgres } from './owner.mjs'
import { Psql } from './psql.mjs'

const HOST = '127.0.0.1'
const SCOPE = 'demo'

/** Patroni accepts no shorter TTL. loop_wait + 2 · retry_timeout must not exceed it. */
const TIMING = { ttl: 20, loop_wait: 2, retry_timeout: 9 }

export class PostgresNodes {
  names
  #dir
  #port
  #password
  #etcd
  #security
  #owner = ownerOfPostgres()
  #bin = binOfPostgres()
  #running = new Map()

  /**
   * `etcd` lists the host:port of the replicas, and `security` has Patroni's other settings for them. Node i listens on
   * `port` + i, and its Patroni 10 ports higher.
   */
  constructor({ dir, etcd, security = {}, port, count = 3 }) {
    this.#dir = dir
    this.#port = port
    this.#etcd = etcd
    this.#security = security
    this.names = Array.from({ length: count }, (_, i) => `pg${i + 1}`)
    mkdirSync(dir, { recursive: true, mode: 0o700 })
    const secret = join(dir, 'password')
    if (!existsSync(secret)) writeFileSync(secret, randomBytes(12).toString('hex'), { mode: 0o600 })
    this.#password = readFileSync(secret, 'utf8')
    this.#give(dir)
  }

  /** The connection string for psql: of the named node, or of the node that accepts writes. */
  address(name) {
    const names = name === undefined ? this.names : [name]
    const hosts = names.map(() => HOST).join()
    const ports = names.map((each) => this.#portOf(each)).join()
    const primary = name === undefined ? '&target_session_attrs=read-write' : ''
    return `postgresql://postgres@/postgres?host=${hosts}&port=${ports}&connect_timeout=2${primary}`
  }

  /** The environment that psql needs. */
  get env() {
    return { ...process.env, PGPASSWORD: this.#password }
  }

  /** Runs one statement on the current primary. */
  async ask(statement) {
    const psql = new Psql(this.address(), this.env)
    try {
      return await psql.ask(statement)
    } finally {
      psql.close()
    }
  }

  /** The standby that may succeed the primary, according to Patroni's data in the store, or undefined. */
  async successor() {
    const key = Buffer.from(`/service/${SCOPE}/sync`).toString('base64')
    for (const address of this.#etcd) {
      // One of the replicas may be dead.
      const answer = await fetch(`http://${address}/v3/kv/range`, {
        method: 'POST',
        body: JSON.stringify({ key }),
      }).catch(() => undefined)
      if (answer?.ok !== true) continue
      const { kvs = [] } = await answer.json()
      return kvs.length === 0 ? undefined : JSON.parse(Buffer.from(kvs[0].value, 'base64')).sync_standby
    }
    return undefined
  }

  start(name) {
    const config = join(this.#dir, `${name}.yml`)
    // JSON is YAML.
    writeFileSync(config, JSON.stringify(this.#configOf(name), undefined, 2), { mode: 0o600 })
    this.#give(config)
    const log = openSync(join(this.#dir, `${name}.log`), 'a')
    const child = spawn('patroni', [config], { cwd: this.#dir, stdio: ['ignore', log, log], ...this.#owner })
    child.once('error', (error) => console.log(`${name}: patroni cannot be started: ${error.message}`))
    this.#running.set(name, child)
  }

  /** Kills Patroni and PostgreSQL at once, as a host failure would. With `alone`, only PostgreSQL is killed. */
  async kill(name, alone = false) {
    const postmaster = this.#postmasterOf(name)
    const patroni = this.#running.get(name)
    const gone = alone ? undefined : new Promise((resolve) => patroni.once('exit', resolve))
    if (!alone) patroni.kill('SIGKILL')
    // The postmaster's children would otherwise exit only a moment later.
    if (postmaster !== undefined) for (const pid of [postmaster, ...childrenOf(postmaster)]) end(pid, 'SIGKILL')
    await gone
  }

  /** Stops the nodes cleanly. Each Patroni stops its PostgreSQL. */
  async stop() {
    await Promise.all(
      [...this.#running.values()].map(async (child) => {
        if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return
        const gone = new Promise((resolve) => child.once('exit', resolve))
        child.kill('SIGTERM')
        // Patroni ignores SIGTERM until it has reached the store once.
        const timer = setTimeout(() => child.kill('SIGKILL'), 60_000)
        await gone
        clearTimeout(timer)
      }),
    )
  }

  #configOf(name) {
    const port = this.#portOf(name)
    const user = (username) => ({ username, password: this.#password })
    const address = { listen: `${HOST}:${port}`, connect_address: `${HOST}:${port}` }
    const api = `${HOST}:${port + 10}`
    return {
      scope: SCOPE,
      name,
      restapi: { listen: api, connect_address: api },
      etcd3: { hosts: this.#etcd, ...this.#security },
      bootstrap: {
        dcs: {
          ...TIMING,
          synchronous_mode: true,
          synchronous_mode_strict: true,
          // A primary that has died is replaced, not started again.
          master_start_timeout: 0,
          postgresql: { use_pg_rewind: true, parameters: { max_connections: 50, shared_buffers: '32MB' } },
        },
        initdb: [{ encoding: 'UTF8' }, 'data-checksums'],
      },
      postgresql: {
        ...address,
        data_dir: join(this.#dir, name),
        bin_dir: this.#bin,
        pgpass: join(this.#dir, `${name}.pgpass`),
        authentication: { superuser: user('postgres'), replication: user('replicator'), rewind: user('rewinder') },
        parameters: { unix_socket_directories: this.#dir, password_encryption: 'scram-sha-256' },
        pg_hba: [
          'local all all scram-sha-256',
          `host all all ${HOST}/32 scram-sha-256`,
          `host replication all ${HOST}/32 scram-sha-256`,
        ],
        basebackup: [{ checkpoint: 'fast' }],
      },
    }
  }

  #portOf(name) {
    return this.#port + this.names.indexOf(name)
  }

  #postmasterOf(name) {
    const file = join(this.#dir, name, 'postmaster.pid')
    return existsSync(file) ? Number(readFileSync(file, 'utf8').split('\n')[0]) : undefined
  }

  #give(path) {
    if (this.#owner.uid !== undefined) chownSync(path, this.#owner.uid, this.#owner.gid)
  }
}

function childrenOf(pid) {
  try {
    const pids = execFileSync('ps', ['-o', 'pid=', '--ppid', String(pid)], { encoding: 'utf8' })
    return pids.trim().split(/\s+/).map(Number)
  } catch {
    // The process has no children.
    return []
  }
}

function end(pid, signal) {
  try {
    process.kill(pid, signal)
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}
