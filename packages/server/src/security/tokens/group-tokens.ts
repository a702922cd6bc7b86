// Tokens across groups. Each group stores its own tokens, and a token covers several groups when they all
// store the same name with the same secret.
import type { TokenUsage, TokenInfo } from '@coppice/protocol'
import type { TokenFingerprints } from '@coppice/protocol/internal/routes'
import { askServers, serversOf } from '../../base/ask-servers.ts'
import { EXIT, exitCodeOf, messageOf } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { configStateOf, groupNames, type Operator } from '../../base/operator.ts'

const TIMEOUT_MS = 10_000

/** The fingerprints of a group's tokens, oldest token first. */
export function fingerprintsIn(operator: Operator, group: string): Promise<readonly TokenFingerprints[]> {
  return operator.inGroup(group).withAdmin(TIMEOUT_MS, async (admin) => {
    const { members, servers } = await admin.getConfig()
    const primary = servers.filter(({ id }) => id === members[0])
    const { answers, failures } = await askServers(primary, '/tokens', {
      ...(await operator.httpWay()),
      group,
    })
    if (failures[0] !== undefined) throw failures[0].error
    return answers[0]?.value ?? []
  })
}

/** The tokens of a group that does not know the caller's token. Its replicas tell an admin of the cluster. */
async function fingerprintsAsClusterAdmin(operator: Operator, group: string): Promise<readonly TokenFingerprints[]> {
  const { servers } = await operator.withAdmin(TIMEOUT_MS, (admin) => admin.getConfig())
  const way = { ...(await operator.httpWay()), group }
  const { answers, failures } = await askServers(servers, '/tokens', way)
  if (answers.length === 0) throw failures[0]!.error
  return answers.flatMap(({ value }) => value)
}

/**
 * Returns the other groups that have a token `name` with one of the same secrets as in the selected group. `unchecked`
 * describes the groups that could not be asked, so that the token can still be changed in the remaining ones.
 */
export async function groupsSharing(
  operator: Operator,
  name: string,
): Promise<{ shared: string[]; unchecked: string[] }> {
  const result = { shared: [] as string[], unchecked: [] as string[] }
  const skip = (what: string, error: unknown): [] => {
    result.unchecked.push(`${what} cannot be checked: ${messageOf(error)}`)
    return []
  }
  const isDenied = (error: unknown): boolean => exitCodeOf(error) === EXIT.auth
  const tokens = await fingerprintsIn(operator, operator.group).catch((error: unknown) =>
    isDenied(error) ? Promise.reject(error) : skip('the other groups', error),
  )
  const own = tokens.findLast(({ id }) => id === name)?.fingerprints ?? []
  if (own.length === 0) return result
  const all = await groupNames(operator).catch((error: unknown) => {
    if (!isDenied(error)) return skip('the other groups', error)
    // The admin of an additional group cannot see the others, and is responsible only for that one.
    note(`this token can change ${name} only in group ${operator.group}`)
    return []
  })
  for (const group of all.filter((each) => each !== operator.group)) {
    const theirs = await fingerprintsIn(operator, group)
      .catch((error: unknown) =>
        isDenied(error) ? fingerprintsAsClusterAdmin(operator, group) : Promise.reject(error),
      )
      .catch((error: unknown) => skip(`group ${group}`, error))
    const secrets = theirs.findLast(({ id }) => id === name)?.fingerprints ?? []
    if (secrets.some((fingerprint) => own.includes(fingerprint))) result.shared.push(group)
  }
  return result
}

/** Returns, for each of `tokens`, the time of its last use on any server, in ms since 1970. */
async function lastUsesOf(operator: Operator, tokens: readonly TokenFingerprints[]): Promise<(number | undefined)[]> {
  const state = await configStateOf(operator)
  const { answers, failures } = await askServers(serversOf(state), '/clients', await operator.httpWay())
  for (const { error } of failures) note(`the last uses may be incomplete: ${error.message}`)
  return tokens.map(({ fingerprints }) => {
    const uses = answers.flatMap(({ value }) =>
      fingerprints.flatMap((each) => value.lastUses[`${operator.group} ${each}`] ?? []),
    )
    return uses.length === 0 ? undefined : Math.max(...uses)
  })
}

/** Returns, for each of the primary's `tokens`, its usage at all members and standbys together. */
async function usageOf(operator: Operator, tokens: readonly TokenFingerprints[]): Promise<(TokenUsage | undefined)[]> {
  const { members, standbys = [], servers } = await operator.withAdmin(TIMEOUT_MS, (admin) => admin.getConfig())
  const others = servers.filter(({ id }) => members.indexOf(id) > 0 || standbys.includes(id))
  const way = { ...(await operator.httpWay()), group: operator.group }
  const { answers, failures } = await askServers(others, '/tokens', way)
  for (const { error } of failures) note(`the usage may be incomplete: ${error.message}`)
  // A fingerprint identifies a token even if its name was used before.
  const elsewhere = answers.map(({ value }) => new Map(value.map((token) => [token.fingerprints.at(-1), token.usage])))
  return tokens.map(({ fingerprints, usage }) => {
    if (usage === undefined) return undefined
    const all = [usage, ...elsewhere.flatMap((byFingerprint) => byFingerprint.get(fingerprints.at(-1)) ?? [])]
    const sum = (field: keyof TokenUsage): number => all.reduce((total, each) => total + each[field], 0)
    return { ...usage, requests: sum('requests'), bytes: sum('bytes'), watches: sum('watches') }
  })
}

/**
 * Returns a map from "GROUP FINGERPRINT" to the token's name. A group is left out if this client cannot list its
 * tokens.
 */
export async function tokenNamesIn(operator: Operator, groups: Iterable<string>): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>()
  const known = await groupNames(operator).catch((): string[] => [])
  for (const group of new Set(groups)) {
    // Errors are ignored, because the caller shows the fingerprint of a token whose name is unknown.
    const tokens = known.includes(group) ? await fingerprintsIn(operator, group).catch(() => undefined) : undefined
    for (const { id, fingerprints } of tokens ?? []) for (const each of fingerprints) names.set(`${group} ${each}`, id)
  }
  return names
}

/** A token, with what the servers know of its use. */
export interface ListedToken {
  readonly token: TokenInfo
  readonly fingerprints: readonly string[]
  readonly usedAtMs?: number | undefined
  readonly usage?: TokenUsage | undefined
}

/** The tokens of the operator's group, in the order of their creation. */
export async function listTokens(operator: Operator): Promise<ListedToken[]> {
  const tokens = await operator.withAdmin(TIMEOUT_MS, (admin) => admin.tokens.list())
  const secrets = await fingerprintsIn(operator, operator.group).catch((error: unknown) => {
    note(`the last uses are unknown: ${messageOf(error)}`)
    return undefined
  })
  const [uses, usages] =
    secrets === undefined ? [[], []] : await Promise.all([lastUsesOf(operator, secrets), usageOf(operator, secrets)])
  return tokens.map((token, i) => {
    // Both lists are in the order of creation. Compare the ids anyway, because a token may have been created between
    // the two requests.
    const isSame = secrets?.[i]?.id === token.id
    if (!isSame) return { token, fingerprints: [] }
    return { token, usedAtMs: uses[i], fingerprints: secrets[i]!.fingerprints, usage: usages[i] }
  })
}
