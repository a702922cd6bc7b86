// Gives each clerk whose messages another member forwards a connection id at the primary (PROTOCOL 6, rule K3). The
// rest of the core then checks its token, orders its requests and answers them like those of any other client.
import type { ConnectionId, ForwardMessage, Millis, Sender } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import { QUIET_CLERKS } from '../../tuning.ts'
import type { Inbox } from '../inbox/inbox.ts'
import type { TokenRevalidator } from '../access/token-revalidator.ts'

type Needs = Pick<Services, 'access' | 'role' | 'scheduler' | 'step'>

export class RemoteClerks {
  readonly #s: Needs
  readonly #inbox: Inbox
  readonly #revalidator: TokenRevalidator
  /** By member, client and token. The one that has been silent longest is first. */
  readonly #known = new Map<string, { readonly connection: ConnectionId; readonly at: Millis }>()
  /** The host's connection ids are positive, and -1 stands for none. */
  #lastConnection = -1

  constructor(s: Needs, inbox: Inbox, revalidator: TokenRevalidator) {
    this.#s = s
    this.#inbox = inbox
    this.#revalidator = revalidator
  }

  onForward(from: Sender, { client, hash, message }: ForwardMessage): void {
    const { access, role, step } = this.#s
    // Only a member may vouch for a caller's identity.
    if (!role.isMember(from)) return
    const key = `${from.id} ${client} ${hash}`
    const connection = this.#known.get(key)?.connection ?? --this.#lastConnection
    if (!this.#known.delete(key)) {
      this.#forgetSilent()
      step.remoteClerks.set(connection, { member: from.id, client })
      if (hash !== null) {
        access.callers.is(connection, { kind: 'token', hash })
        this.#revalidator.onIdentified(connection, false)
      }
    }
    this.#known.set(key, { connection, at: step.now })
    this.#inbox.onWrite(connection, message)
  }

  /** Each new clerk displaces up to two silent ones, which bounds the table without a timer or a further message. */
  #forgetSilent(): void {
    const { access, scheduler, step } = this.#s
    let left = 2
    for (const [key, { connection, at }] of this.#known) {
      if (left-- === 0 || step.now - at < QUIET_CLERKS.rememberedMs) return
      this.#known.delete(key)
      scheduler.clientGone(connection)
      access.callers.gone(connection)
      step.remoteClerks.delete(connection)
    }
  }
}
