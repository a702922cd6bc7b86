// Servers of a closed cluster as far as certificates go: listeners that answer requests, over real
// TLS on loopback, in front of a register and a table of join secrets in memory.
import { mkdtempSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Authority, keepCertificates, newRequest } from '@coppice/server/authority'
import type { ClusterClient, JoinLine, KeptCertificates, ServerName } from '@coppice/server/authority'
import type { ConfigState } from '@coppice/protocol'
import { Credentials, tokenHash, type Listener } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import { afterEach } from 'vitest'

const CLUSTER = 'shop'
const SECRET = 'join-secret'
export const DAY_MS = 86_400_000

const open: { close(): unknown }[] = []
afterEach(async () => {
  for (const each of open.splice(0)) await each.close()
})

export function newDataDir(): string {
  return mkdtempSync(join(tmpdir(), 'coppice-authority-'))
}

/** Gives a server its certificate; answers its data directory. */
export async function equip(authority: Authority, name: ServerName, dataDir = newDataDir()): Promise<string> {
  const { key, request } = await newRequest()
  const chain = await authority.issue(request, name, ['127.0.0.1'])
  Credentials.write(dataDir, { key, chain, roots: authority.roots, authMode: 'closed' })
  return dataDir
}

interface Server {
  readonly id: string
  readonly dataDir: string
  readonly credentials: Credentials
  readonly listener: Listener
  readonly kept: KeptCertificates
}

export class TestCluster implements ClusterClient {
  readonly configServers: Server[] = []
  readonly replicas: Server[] = []
  readonly logged: string[] = []
  readonly uses = new Set<string>()
  /** So many uses are taken and not answered. */
  lostAnswers = 0
  /** So many uses are taken, and the connection ends before the answer. */
  cutAnswers = 0
  #asking: Socket | undefined
  readonly #looking = new Set<() => void>()
  /** Ids of more servers that the register knows. */
  readonly others: string[] = []
  /** The config servers' own copy of the register. */
  register: ConfigState | undefined

  static async start(): Promise<TestCluster> {
    const cluster = new TestCluster()
    const dataDir = newDataDir()
    const authority = await Authority.create(dataDir, CLUSTER)
    await equip(authority, { role: 'config', id: 'c1' }, dataDir)
    await cluster.run(dataDir)
    return cluster
  }

  /** Runs what a data directory has credentials for. `listed`: whether the register knows it. */
  async run(dataDir: string, listed = true, host?: string): Promise<Server> {
    const credentials = Credentials.open(dataDir)!
    const { role, id } = credentials.name
    const kept = await keepCertificates({
      dataDir,
      credentials,
      cluster: this,
      register: () => this.register,
      host: () => host,
      configServers: () => this.addresses,
      log: (message) => {
        this.logged.push(`${id} ${message}`)
        for (const look of [...this.#looking]) look()
      },
    })
    const requests: KeptCertificates['requests'] = (request, ...rest) => {
      this.#asking = request.socket
      return kept.requests(request, ...rest)
    }
    const listener = await secureTransport(credentials, { requests }).listen('127.0.0.1:0', (channel) => {
      channel.cut()
    })
    open.push(kept, listener)
    const server = { id, dataDir, credentials, listener, kept }
    if (listed) (role === 'config' ? this.configServers : this.replicas).push(server)
    return server
  }

  /** Resolves once a server has logged something that begins so. */
  async printed(message: string): Promise<void> {
    while (!this.logged.some((each) => each.startsWith(message)))
      await new Promise<void>((resolve) => this.#looking.add(resolve))
  }

  get addresses(): string[] {
    return this.configServers.map(({ listener }) => listener.address)
  }

  /** What `init` prints. */
  get line(): JoinLine {
    return { configServers: this.addresses, ca: this.configServers[0]!.credentials.rootFingerprints, secret: SECRET }
  }

  async getGroup() {
    const entry = ({ id, listener }: Server) => ({ id, storeId: id, address: listener.address })
    const state = {
      configServers: this.configServers.map(entry),
      formerConfigServers: this.others,
      servers: [...this.replicas.map(entry), ...this.others.map((id) => ({ id }))],
    }
    return { state: state as unknown as Awaited<ReturnType<ClusterClient['getGroup']>>['state'] }
  }

  readonly tokens = {
    use: async (hash: string, use: string) => {
      if (hash !== tokenHash(SECRET)) return { ok: false, message: 'there is no such join secret', ordinal: 0 }
      this.uses.add(use)
      if (this.cutAnswers-- > 0) this.#asking!.destroy()
      if (this.lostAnswers-- > 0) throw new Error('no answer within 10 s')
      return { ok: true, message: '', ordinal: [...this.uses].indexOf(use) + 1 }
    },
  }
}
