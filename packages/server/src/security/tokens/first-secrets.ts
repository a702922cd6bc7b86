// Creates the first access tokens and join secrets of a secured cluster. The holder of the admin token can create all
// further tokens.
import type { AdminClient } from '@coppice/clerk'
import { CoppiceError } from '@coppice/protocol'
import type { Duration } from '@coppice/protocol'
import { OPERATOR_TOKEN } from '@coppice/protocol/internal/helpers'
import { deadlineIn, poll } from '../../base/poll.ts'

const JOIN_LIFE = '24h'
const JOIN_USES = 8
/**
 * How long to wait until the group accepts token requests. A new or upgraded group must first switch to a version that
 * supports tokens.
 */
const READY_MS = 60_000
const AGAIN_MS = 500

/**
 * Creates a token with all rights, and returns its secret. Returns undefined if an admin token already exists, because
 * a token's secret cannot be shown again.
 */
export async function firstToken(admin: AdminClient): Promise<string | undefined> {
  const known = await whenReady(admin, () => admin.tokens.list())
  if (known.some(({ scopes, revoked }) => scopes.includes('admin') && !revoked)) return undefined
  const wanted = { id: OPERATOR_TOKEN, scopes: ['read', 'write', 'lock', 'admin'] as const }
  return (await whenReady(admin, () => admin.tokens.create(wanted))).secret
}

/** The first token for applications, which has no admin rights. */
export async function applicationToken(admin: AdminClient): Promise<string> {
  const known = await whenReady(admin, () => admin.tokens.list())
  // The token is named "application", which leaves the name "app" free for the operator. If a restored cluster already
  // has a token of that name, the new token gets a random name.
  const id = known.some((token) => token.id === 'application') ? undefined : 'application'
  return (await whenReady(admin, () => admin.tokens.create({ id, scopes: ['read', 'write', 'lock'] }))).secret
}

/** The number of hosts that may join with one secret, and its lifetime. */
export interface JoinUses {
  readonly machines?: number | undefined
  readonly expiresIn?: Duration | undefined
}

/** Creates the secret that new hosts present in `coppice join`. */
export async function joinSecret(admin: AdminClient, uses: JoinUses = {}): Promise<string> {
  const { machines = JOIN_USES, expiresIn = JOIN_LIFE } = uses
  const wanted = { scopes: ['join'] as const, expiresIn, uses: machines }
  return (await whenReady(admin, () => admin.tokens.create(wanted))).secret
}

function whenReady<T>(admin: AdminClient, ask: () => Promise<T>): Promise<T> {
  const polling = { retryOn: mayPass, everyMs: AGAIN_MS, deadline: deadlineIn(READY_MS) }
  const askWithMembers = async (): Promise<T> => {
    await poll(() => admin.getConfig(), { ...polling, until: ({ members }) => members.length > 0 })
    return ask()
  }
  return poll(askWithMembers, polling)
}

function mayPass(error: unknown): boolean {
  return error instanceof CoppiceError && ['CONFLICT', 'UNAVAILABLE', 'TIMEOUT'].includes(error.code)
}
