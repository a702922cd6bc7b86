// Asks a member of the group about a user who calls the HTTP routes, because config servers and spares store no users.
import type { GroupName } from '@coppice/protocol'
import { loginReply } from '@coppice/protocol/internal/routes'
import { askHttp, NO_ROUTE, type HttpAnswer } from '@coppice/runtime'
import { replyIn } from '@coppice/runtime/internal/routes'
import { HttpError, type CallerCredentials, type ObservedServer } from '@coppice/runtime/server'
import { configurationOf } from '../ask-itself.ts'
import { askingFor, FROM } from './callers.ts'

const LOGIN_PATH = '/v3/auth/authenticate'
/** After a restart, a login may wait for those of a whole fleet. */
const TIMEOUT_MS = 60_000
/** Callers who have shown nothing yet cause these requests, each of which takes a connection. */
const MAX_ASKING = 256

/** The member has recorded the failed login, with the caller's address. */
export class LoginFailed extends HttpError {
  constructor() {
    super(401, 'the user name or the password is wrong')
  }
}

export class Users {
  readonly #server: ObservedServer
  #asking = 0

  constructor(server: ObservedServer) {
    this.#server = server
  }

  /** Returns the user's token. `from` is the caller's address. */
  async logIn(group: GroupName, login: { name: string; password: string }, from: string): Promise<string> {
    const answer = await this.#ask(group, LOGIN_PATH, { [FROM]: from }, login)
    // Only the key-value store has this route, and users.
    if (answer.status === NO_ROUTE)
      throw new HttpError(401, `group ${group} has no users: give a token as the password`)
    if (answer.status !== 200) throw new LoginFailed()
    return replyIn(answer, LOGIN_PATH, loginReply).token
  }

  /** Rejects unless the user has the role root. */
  async requireRoot(who: CallerCredentials): Promise<void> {
    const { status, body } = await this.#ask(who.group, '/tokens', askingFor(who))
    if (status !== 200) throw new HttpError(403, body.trim())
  }

  async #ask(group: GroupName, path: string, headers: Record<string, string>, question?: object): Promise<HttpAnswer> {
    if (this.#asking >= MAX_ASKING) throw new HttpError(503, 'too many users are waiting to be checked; try again')
    this.#asking++
    return this.#askInTurn(group, path, headers, question).finally(() => this.#asking--)
  }

  async #askInTurn(group: GroupName, path: string, headers: Record<string, string>, question?: object) {
    const server = this.#server
    const { connect } = server
    const { members = [], servers = [] } = (await configurationOf(server, group)) ?? {}
    // A member asks itself first.
    const order = [...new Set([...members.filter((id) => id === server.id), ...members])]
    let problem = `no member of group ${group} is known`
    for (const { id, address } of connect === undefined
      ? []
      : order.flatMap((id) => servers.filter((each) => each.id === id))) {
      const asked = { group, headers, question, withinMs: TIMEOUT_MS }
      const answer = await askHttp(address, path, connect!, asked).catch(({ message }: Error) => ({
        status: 503,
        body: message,
      }))
      if (answer.status < 500 && answer.status !== 429) return answer
      problem = `${id} cannot check the user now: ${answer.body.trim()}`
    }
    throw new HttpError(503, problem)
  }
}
