// Creates, rotates and revokes a token in all the groups that it covers. The groups change one after the
// other, so each function states what a failure in the middle leaves behind.
import type { AdminClient } from '@coppice/clerk'
import type { TokenInfo } from '@coppice/protocol'
import { ExitError, EXIT, exitCodeOf, messageOf } from '../../base/exit.ts'
import { groupNames, type Operator } from '../../base/operator.ts'
import { groupsSharing } from './group-tokens.ts'

const TIMEOUT_MS = 10_000

type Tokens = AdminClient['tokens']

export interface ChangedToken {
  readonly secret: string
  readonly token: TokenInfo
  readonly groups: readonly string[]
}

function inGroup<T>(operator: Operator, group: string, change: (tokens: Tokens) => Promise<T>): Promise<T> {
  return operator.inGroup(group).withAdmin(TIMEOUT_MS, (admin) => change(admin.tokens))
}

/** The groups that `--groups` or `--all-groups` select, or else the selected group. */
export async function groupsToCover(
  operator: Operator,
  named: readonly string[] | undefined,
  all: boolean,
): Promise<readonly string[]> {
  if (named === undefined && !all) return [operator.group]
  const existing = await groupNames(operator)
  const unknown = named?.find((group) => !existing.includes(group))
  if (unknown !== undefined)
    throw new ExitError(EXIT.notFound, `there is no group ${unknown}; the groups are ${existing.join(', ')}`)
  // The order matters, because the printed URL names the first group.
  return [...new Set(named ?? [operator.group, ...existing])]
}

/**
 * Creates the token in all groups. If that fails partway, the token is revoked in the groups that already have it. Even
 * if the revocation fails, the secret has never been printed.
 */
export async function createToken(
  operator: Operator,
  groups: readonly string[],
  wanted: Parameters<Tokens['create']>[0],
): Promise<ChangedToken> {
  const [first = operator.group, ...others] = groups
  const { secret, token } = await inGroup(operator, first, (tokens) => tokens.create(wanted))
  const done = [first]
  for (const group of others) {
    try {
      await inGroup(operator, group, (tokens) => tokens.create({ ...wanted, id: token.id, secret }))
      done.push(group)
    } catch (error) {
      const undone = await Promise.allSettled(
        done.map((each) => inGroup(operator, each, (tokens) => tokens.revoke(token.id))),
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
  operator: Operator,
  name: string,
): Promise<ChangedToken & { readonly failures: readonly string[] }> {
  const { shared: others, unchecked } = await groupsSharing(operator, name)
  const rotated = await inGroup(operator, operator.group, (tokens) => tokens.rotate(name))
  const { done, failures } = await inEach(operator, others, (tokens) => tokens.rotate(name, { secret: rotated.secret }))
  return { ...rotated, groups: [operator.group, ...done], failures: [...unchecked, ...failures] }
}

/** Revokes the token in all its groups. `failures` describes the groups in which the token may still be valid. */
export async function revokeToken(
  operator: Operator,
  name: string,
): Promise<Omit<ChangedToken, 'secret'> & { readonly failures: readonly string[] }> {
  const { shared: others, unchecked } = await groupsSharing(operator, name)
  const token = await inGroup(operator, operator.group, (tokens) => tokens.revoke(name))
  const { done, failures } = await inEach(operator, others, (tokens) => tokens.revoke(name))
  return { token, groups: [operator.group, ...done], failures: [...unchecked, ...failures] }
}

async function inEach(
  operator: Operator,
  groups: readonly string[],
  change: (tokens: Tokens) => Promise<unknown>,
): Promise<{ done: string[]; failures: string[] }> {
  const result = { done: [] as string[], failures: [] as string[] }
  for (const group of groups) {
    await inGroup(operator, group, change).then(
      () => result.done.push(group),
      (error: unknown) => result.failures.push(`group ${group}: ${messageOf(error)}`),
    )
  }
  return result
}
