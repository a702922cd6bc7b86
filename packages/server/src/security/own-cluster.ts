// A server's client of its own cluster, authenticated by its certificate. It tracks the config servers and manages
// tokens.
import type { ClusterClient } from '@coppice/authority'
import type { AdminClient, GroupView } from '@coppice/clerk'
import { secureDial, type Credentials } from '@coppice/runtime'

const LOOK_MS = 60_000

export class OwnCluster implements ClusterClient {
  configServers: readonly string[]
  readonly #admin: AdminClient
  readonly #timer: NodeJS.Timeout

  private constructor(admin: AdminClient, configServers: readonly string[]) {
    this.#admin = admin
    this.configServers = configServers
    this.#timer = setInterval(() => void this.getGroup().catch(() => undefined), LOOK_MS).unref()
  }

  static async open(configServers: readonly string[], credentials: Credentials): Promise<OwnCluster> {
    const { connectAdmin } = await import('@coppice/clerk')
    return new OwnCluster(connectAdmin(configServers, {}, secureDial({ credentials })), configServers)
  }

  async getGroup(): Promise<GroupView> {
    const view = await this.#admin.getGroup()
    this.configServers = view.state.configServers.map(({ address }) => address)
    return view
  }

  get tokens(): ClusterClient['tokens'] {
    return this.#admin.tokens
  }

  close(): void {
    clearInterval(this.#timer)
    this.#admin.close()
  }
}
