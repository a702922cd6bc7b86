// The gateway's access to the users and roles of its group. It asks its own replica, and the primary if that replica
// cannot answer.
import { connectAdmin } from '@coppice/clerk'
import { CoppiceError, type UsersAnswer, type UsersRequest } from '@coppice/protocol'
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import type { CallerCredentials } from '@coppice/runtime/server'
import { decodeEtcdReply, type Revision } from '@coppice/vkv/etcd'
import { Code, EtcdError, permissionDenied, toEtcdError } from '../errors.js'
import { askReplica } from '../store/ask-replica.js'
import { STATUS_QUERY } from '../store/tokens.js'
import { decodeAnswer, encodeRequest } from './requests.js'

export class Users {
  readonly #access: GroupAccess
  readonly #readLocal: ReadAs
  readonly #server: CallerCredentials
  #admin: ReturnType<typeof connectAdmin> | undefined

  constructor(access: GroupAccess, readLocal: ReadAs) {
    const { id, group } = access
    this.#server = { peer: { cluster: '', role: 'replica', id }, secure: true, token: '', group }
    this.#readLocal = readLocal
    this.#access = access
    access.atEnd(async () => this.#admin?.close())
  }

  /** Returns the revision of this replica's copy of the keys, or 0 if it has none. */
  async localRevision(): Promise<Revision> {
    const answer = await this.#readLocal(this.#server, STATUS_QUERY)
    return 'status' in answer ? 0 : decodeEtcdReply(answer).revision
  }

  /** The request has the rights of this server, unless it has `onBehalfOf`. Rejects with one of etcd's errors. */
  async ask(request: UsersRequest): Promise<UsersAnswer> {
    const { group, configServers, dialAsServer } = this.#access
    const users = encodeRequest(request)
    if (request.kind !== 'change') {
      const answer = await askReplica(this.#access, this.#server, { kind: 'tokens', requestId: 1, change: null, users })
      if (answer?.kind === 'denied') throw permissionDenied(answer.message)
      if (answer?.kind === 'tokensAnswer' && answer.result !== null) return decodeAnswer(answer.result)
    }
    this.#admin ??= connectAdmin(configServers(), { group }, dialAsServer)
    try {
      return decodeAnswer(await this.#admin.tokens.askUsers(users))
    } catch (error) {
      if (!(error instanceof CoppiceError) || error.code !== 'PROTOCOL_VERSION') throw toEtcdError(error)
      // A group whose primary runs an earlier release has no users.
      if (request.kind === 'password' || (request.kind === 'status' && request.onBehalfOf === undefined)) return {}
      throw new EtcdError(Code.FAILED_PRECONDITION, 'the group cannot store users yet: upgrade every replica first')
    }
  }
}
