// Maintains the certificates of those servers of a host that cannot do so themselves.
import { join } from 'node:path'
import { Credentials, type Channel, type Listener } from '@coppice/runtime'
import { note } from '../../base/note.ts'
import type { Machine } from '../../host/machine-file.ts'

export class HostCertificates {
  readonly #configDir: string
  readonly #config: Credentials
  readonly #replica: Credentials

  private constructor(configDir: string, config: Credentials, replica: Credentials) {
    this.#configDir = configDir
    this.#config = config
    this.#replica = replica
  }

  /** Returns undefined for a host without certificates. */
  static open(dataDir: string, machine: Machine): HostCertificates | undefined {
    const configDir = join(dataDir, machine.configServer.id)
    const [config, replica] = [Credentials.open(configDir), Credentials.open(join(dataDir, machine.replica.id))]
    return config && replica && new HostCertificates(configDir, config, replica)
  }

  /**
   * A server with a certificate of a dropped CA is refused everywhere. `idleAddress` is where the config server would
   * listen, unless it runs.
   */
  async replaceOutdated(voters: readonly string[], idleAddress: string | undefined): Promise<void> {
    if (this.#config.roots === this.#replica.roots) return
    const { reissueOutdated } = await import('../authority/issuing/reissue.ts')
    const standIn = async (outdated: Credentials): Promise<Listener | undefined> => {
      if (outdated !== this.#config || idleAddress === undefined) return undefined
      const { secureTransport } = await import('@coppice/runtime/server')
      return secureTransport(outdated).listen(idleAddress, refuse)
    }
    if (await reissueOutdated(this.#config, this.#replica, voters, standIn))
      note('a certificate of a dropped CA has been replaced on this host')
  }

  /** An idle config server does not run, but must have a valid certificate when it is started. */
  async renewIdle(voters: readonly string[]): Promise<void> {
    const { renewIdle } = await import('../authority/issuing/renewal.ts')
    await renewIdle(this.#config, this.#replica, voters)
  }

  /** Only voters hold the key of the CA. */
  async giveUpCa(voters: readonly string[]): Promise<void> {
    const { Authority } = await import('../authority/ca/authority.ts')
    const { giveUpAuthority } = await import('../authority/ca/hand-over.ts')
    await giveUpAuthority(await Authority.open(this.#configDir), this.#replica, voters)
  }
}

/** Ends a link to a config server that does not run. */
function refuse(channel: Channel): void {
  const ignore = (): void => undefined
  channel.owner = { onOpen: ignore, onFrame: ignore, onDrain: ignore, onError: ignore, onClose: ignore }
  channel.cut()
}
