// Creates, rotates and revokes a token in all the groups that it covers. The groups change one after the
// other, so each function states what a failure in the middle leaves behind.
import type { AdminClient } from '@coppice/clerk'
import type { TokenInfo } from '@coppice/protocol'
import { ExitError, EXIT, exitCodeOf, messageOf } from '@coppice/server/internal/base'
import { withAdmin } from '../base/context.js'
import type { Settings } from '../base/settings.js'
import { groupsNow } from '../groups/ask-groups.js'
import { groupsSharing } from './group-tokens.js'

const TIMEOUT_MS = 10_000

type Tokens = AdminClient['tokens']

export interface ChangedToken {
  readonly secret: string
  readonly token: TokenInfo
  readonly groups: readonly string[]
}

function inGroup<T>(settings: Settings, group: string, change: (tokens: Tokens) => Promise<T>): Promise<T> {
  return withAdmin({ ...settings, group }, TIMEOUT_MS, (admin) => change(admin.tokens))
}

/** The groups that `--groups` or `--all-groups` select, or else the selected group. */
export async function groupsToCover(
  settings: Settings,
  named: readonly string[] | undefined,
  all: boolean,
): Promise<readonly string[]> {
  if (named === undefined && !all) return [settings.group]
  const existing = [...(await groupsNow(settings, TIMEOUT_MS)).keys()]
  const unknown = named?.find((group) => !existing.includes(group))
  if (unknown !== undefined)
    throw new ExitError(EXIT.notFound, `there is no group ${unknown}; the groups are ${existing.join(', ')}`)
  // The order matters, because the printed URL names the first group.
  return [...new Set(named ?? [settings.group, ...existing])]
}

/**
 * Creates the token in all groups. If that fails partway, the token is revoked in the groups that already have it. Even
 * if the revocation fails, the secret has never been printed.
 */
export async function createToken(
  settings: Settings,
  groups: readonly string[],
  wanted: Parameters<Tokens['create']>[0],
): Promise<ChangedToken> {
  const [first = settings.group, ...others] = groups
  const { secret, token } = await inGroup(settings, first, (tokens) => tokens.create(wanted))
  const done = [first]
  for (const group of others) {
    try {
      await inGroup(settings, group, (tokens) => tokens.create({ ...wanted, id: token.id, secret }))
      done.push(group)
    } catch (error) {
      const undone = await Promise.allSettled(
        done.map((each) => inGroup(settings, each, (tokens) => tokens.revoke(token.id))),
      )
      const left = done.filter((_, i) => undone[i]!.status === 'rejected')
      const state =
        left.length === 0 ? 'No token was created' : `Revoke the unusable token ${token.id} in ${left.join(', ')}`
      throw new ExitError(exitCodeOf(error), `group ${group}: ${messageOf(error)}. ${state}`)
    }
  }
  return { secret, token, groups }
}

/**
 * Gives the token a new secret in all its groups. `failures` describes the groups in which the new secret could not be
 * set. The previous secret stays valid in all groups.
 */
export async function rotateToken(
  settings: Settings,
  name: string,
): Promise<ChangedToken & { readonly failures: readonly string[] }> {
  const { shared: others, unchecked } = await groupsSharing(settings, name)
  const rotated = await inGroup(settings, settings.group, (tokens) => tokens.rotate(name))
  const { done, failures } = await inEach(settings, others, (tokens) => tokens.rotate(name, { secret: rotated.secret }))
  return { ...rotated, groups: [settings.group, ...done], failures: [...unchecked, ...failures] }
}

/** Revokes the token in all its groups. `failures` describes the groups in which the token may still be valid. */
export async function revokeToken(
  settings: Settings,
  name: string,
): Promise<Omit<ChangedToken, 'secret'> & { readonly failures: readonly string[] }> {
  const { shared: others, unchecked } = await groupsSharing(settings, name)
  const token = await inGroup(settings, settings.group, (tokens) => tokens.revoke(name))
  const { done, failures } = await inEach(settings, others, (tokens) => tokens.revoke(name))
  return { token, groups: [settings.group, ...done], failures: [...unchecked, ...failures] }
}

async function inEach(
  settings: Settings,
  groups: readonly string[],
  change: (tokens: Tokens) => Promise<unknown>,
): Promise<{ done: string[]; failures: string[] }> {
  const result = { done: [] as string[], failures: [] as string[] }
  for (const group of groups) {
    await inGroup(settings, group, change).then(
      () => result.done.push(group),
      (error: unknown) => result.failures.push(`group ${group}: ${messageOf(error)}`),
    )
  }
  return result
}
