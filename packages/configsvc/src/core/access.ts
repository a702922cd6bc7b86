// Authorizes requests to a config server (PROTOCOL 10). A config server stores no tokens. It asks the group's members
// about each request and does not cache the answer, so the config server rejects a revoked token as soon as the members
// do.
import { DEFAULT_GROUP, NO_TOKEN, countLacking } from '@coppice/protocol'
import type { Caller, ClientToConfig, ConnectionId, Denial, GroupName, Scope } from '@coppice/protocol'
import type { MemberQuestions } from './member-questions.ts'

/** Callbacks for the outcome of an authorization. */
export interface Judged {
  allowed(): void
  denied(why: Denial, message: string): void
  /** Called if no member of the group can check the token at the moment. */
  undecided(): void
}

export class Access {
  readonly #questions: MemberQuestions
  /** Identified callers, by connection. All other connections are anonymous. */
  readonly #callers = new Map<ConnectionId, Caller>()

  constructor(questions: MemberQuestions) {
    this.#questions = questions
  }

  /**
   * The number of connected clients that a secured cluster would reject, or undefined if callers are not identified.
   */
  get lacking(): number | undefined {
    return countLacking(this.#callers)
  }

  onCaller(connection: ConnectionId, caller: Caller): void {
    this.#callers.set(connection, caller)
  }

  onClientGone(connection: ConnectionId): void {
    this.#callers.delete(connection)
  }

  /**
   * Authorizes a request and calls exactly one callback of `then`. No callback is called if the client disconnects
   * before the verdict arrives.
   */
  judge(connection: ConnectionId, message: ClientToConfig, then: Judged): void {
    const caller = this.#callers.get(connection)
    if (caller?.kind !== 'token') return then.allowed()
    if (caller.hash === '') return then.denied('missing', NO_TOKEN)
    this.#questions.ask(groupOf(message, caller.group), caller.hash, scopeOf(message), (answer) => {
      if (!this.#callers.has(connection)) return
      if (answer === undefined) then.undecided()
      else if (answer.verdict === 'allowed') then.allowed()
      else then.denied(answer.why ?? 'unknown', answer.message)
    })
  }
}

/**
 * Returns the group whose tokens authorize a request: the group that the request concerns, or the caller's own group
 * for a status request.
 */
function groupOf(message: ClientToConfig, own: GroupName = DEFAULT_GROUP): GroupName {
  if (message.kind === 'status') return own
  // A change of the config servers needs a token of `main`, because that group's register lists the config servers of
  // all groups.
  return message.kind === 'changeConfigServers' ? DEFAULT_GROUP : message.group
}

function scopeOf({ kind }: ClientToConfig): Scope | null {
  return kind === 'admin' || kind === 'changeConfigServers' ? 'admin' : null
}
