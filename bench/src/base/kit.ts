// The test kit, which starts all clusters. It is plain JavaScript outside this project, so its types are stated here.

interface NamedProcess {
  readonly id: string
  readonly address: string
  readonly pid: number
}

interface ServerProcess extends NamedProcess {
  start(): Promise<void>
  kill(): Promise<void>
  signal(name: NodeJS.Signals): void
}

/** Puts a proxy at the address `outer` in front of the process that listens on `inner`. */
export type Forward = (outer: string, inner: string, pid: number) => Promise<void>

interface Kit {
  freePorts(this: void, count: number): Promise<number[]>
  until(this: void, what: string, ask: () => Promise<boolean>, deadlineMs?: number): Promise<unknown>
  startEtcd(
    this: void,
    members: number,
    options: { parent: string; forward?: Forward | undefined; detached?: boolean; tls?: boolean; peerTls?: boolean },
  ): Promise<{ addresses: string[]; pids: () => number[]; close: () => Promise<void> }>
  readonly Host: {
    dev(
      dataDir: string,
      command: string,
    ): {
      detached: boolean
      readonly clusterJson: { configServers: NamedProcess[]; replicas: NamedProcess[] }
      start(args: readonly string[], options: { env: NodeJS.ProcessEnv }): Promise<unknown>
      stop(): Promise<unknown>
    }
  }
  readonly Cluster: {
    start(options: {
      parent: string
      forward?: Forward | undefined
      detached: boolean
      replicas?: number
      wanted?: number
      command?: string
    }): Promise<{
      readonly addresses: string[]
      readonly replicas: ServerProcess[]
      members(): Promise<ServerProcess[]>
      leader(): Promise<ServerProcess>
      whole(): Promise<number>
      view(): Promise<{ state: { epoch: number; history: { epoch: number; detail: string }[] } }>
      stop(): Promise<void>
    }>
  }
}

export function kit(): Promise<Kit> {
  return import(new URL('../../../test/kit/launchers.mjs', import.meta.url).href)
}
