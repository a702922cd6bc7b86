// Verifies access tokens, before the gateway spends memory or a connection on their requests. The gateway's own replica
// decides. A spare asks the members over the links that it already has.
import type { GroupAccess } from '@coppice/replica/server'
import { monotonicMs, sleep } from '@coppice/runtime'
import { encodeEtcdRequest, QUERY_ETCD_STATUS } from '@coppice/vkv/etcd'
import { callerOf } from '../credentials.ts'
import { invalidToken, SERVER_STOPPED, timedOut } from '../errors.ts'
import { askReplica } from './ask-replica.ts'

/** A check waits this long for a working group, like any other call. */
const TIMEOUT_MS = 10_000
const RETRY_MS = 50

/** A query that every valid token may make. */
export const STATUS_QUERY = encodeEtcdRequest({ kind: QUERY_ETCD_STATUS, asWriter: false })

export class Tokens {
  readonly #access: GroupAccess
  readonly #verifying = new Map<string, Promise<void>>()
  #isStopped = false

  constructor(access: GroupAccess) {
    this.#access = access
    access.atEnd(async () => void (this.#isStopped = true))
  }

  /** Rejects if the token is invalid, or if the group cannot be reached. */
  verify(token: string): Promise<void> {
    return this.#verifying.getOrInsertComputed(token, () =>
      this.#ask(token).finally(() => this.#verifying.delete(token)),
    )
  }

  async #ask(token: string): Promise<void> {
    const access = this.#access
    // Every valid token may ask for the configuration. A replica that cannot check the token answers with null.
    const request = { kind: 'getConfig', requestId: 1, group: access.group } as const
    for (const deadline = monotonicMs() + TIMEOUT_MS; monotonicMs() < deadline; await sleep(RETRY_MS)) {
      if (this.#isStopped) throw SERVER_STOPPED
      const answer = await askReplica(access, callerOf(access, token), request)
      if (answer?.kind === 'denied') throw invalidToken(answer.message)
      if (answer?.kind === 'config' && answer.configuration !== null) return
    }
    throw timedOut('this replica cannot reach a working group to check the token')
  }
}
