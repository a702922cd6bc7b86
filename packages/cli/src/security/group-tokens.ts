// Tokens across groups. Each group stores its own tokens, and a token covers several groups when they all
// store the same name with the same secret.
import type { KnownClients, TokenFingerprints } from '@coppice/monitoring/diagnostics'
import type { TokenUsage } from '@coppice/protocol'
import { EXIT, exitCodeOf, messageOf } from '@coppice/server/internal/base'
import { httpWayTo } from '../base/ask-http.js'
import { askServers, serversOf } from '../base/ask-servers.js'
import { withAdmin } from '../base/context.js'
import { note } from '../base/output.js'
import type { Settings } from '../base/settings.js'
import { groupsNow } from '../groups/ask-groups.js'

const TIMEOUT_MS = 10_000

/** The fingerprints of a group's tokens, oldest token first. */
export function fingerprintsIn(settings: Settings, group: string): Promise<readonly TokenFingerprints[]> {
  return withAdmin({ ...settings, group }, TIMEOUT_MS, async (admin) => {
    const { members, servers } = await admin.getConfig()
    const primary = servers.filter(({ id }) => id === members[0])
    const { answers, failures } = await askServers<TokenFingerprints[]>(primary, '/tokens', {
      ...(await httpWayTo(settings)),
      group,
    })
    if (failures[0] !== undefined) throw failures[0].error
    return answers[0]?.value ?? []
  })
}

/** The tokens of a group that does not know the caller's token. Its replicas tell an admin of the cluster. */
async function fingerprintsAsClusterAdmin(settings: Settings, group: string): Promise<readonly TokenFingerprints[]> {
  const { servers } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getConfig())
  const way = { ...(await httpWayTo(settings)), group }
  const { answers, failures } = await askServers<TokenFingerprints[]>(servers, '/tokens', way)
  if (answers.length === 0) throw failures[0]!.error
  return answers.flatMap(({ value }) => value)
}

/**
 * Returns the other groups that have a token `name` with one of the same secrets as in the selected group. `unchecked`
 * describes the groups that could not be asked, so that the token can still be changed in the remaining ones.
 */
export async function groupsSharing(
  settings: Settings,
  name: string,
): Promise<{ shared: string[]; unchecked: string[] }> {
  const result = { shared: [] as string[], unchecked: [] as string[] }
  const skip = (what: string, error: unknown): [] => {
    result.unchecked.push(`${what} cannot be checked: ${messageOf(error)}`)
    return []
  }
  const isDenied = (error: unknown): boolean => exitCodeOf(error) === EXIT.auth
  const tokens = await fingerprintsIn(settings, settings.group).catch((error: unknown) =>
    isDenied(error) ? Promise.reject(error) : skip('the other groups', error),
  )
  const own = tokens.findLast(({ id }) => id === name)?.fingerprints ?? []
  if (own.length === 0) return result
  const all = await groupsNow(settings, TIMEOUT_MS).then(
    (groups) => [...groups.keys()],
    (error: unknown) => {
      if (!isDenied(error)) return skip('the other groups', error)
      // The admin of an additional group cannot see the others, and is responsible only for that one.
      note(`this token can change ${name} only in group ${settings.group}`)
      return []
    },
  )
  for (const group of all.filter((each) => each !== settings.group)) {
    const theirs = await fingerprintsIn(settings, group)
      .catch((error: unknown) =>
        isDenied(error) ? fingerprintsAsClusterAdmin(settings, group) : Promise.reject(error),
      )
      .catch((error: unknown) => skip(`group ${group}`, error))
    const secrets = theirs.findLast(({ id }) => id === name)?.fingerprints ?? []
    if (secrets.some((fingerprint) => own.includes(fingerprint))) result.shared.push(group)
  }
  return result
}

/** Returns, for each of `tokens`, the time of its last use on any server, in ms since 1970. */
export async function lastUsesOf(
  settings: Settings,
  tokens: readonly TokenFingerprints[],
): Promise<(number | undefined)[]> {
  const { state } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getGroup())
  const { answers, failures } = await askServers<KnownClients>(serversOf(state), '/clients', await httpWayTo(settings))
  for (const { error } of failures) note(`the last uses may be incomplete: ${error.message}`)
  return tokens.map(({ fingerprints }) => {
    const uses = answers.flatMap(({ value }) =>
      fingerprints.flatMap((each) => value.lastUses[`${settings.group} ${each}`] ?? []),
    )
    return uses.length === 0 ? undefined : Math.max(...uses)
  })
}

/** Returns, for each of the primary's `tokens`, its usage at all members and standbys together. */
export async function usageOf(
  settings: Settings,
  tokens: readonly TokenFingerprints[],
): Promise<(TokenUsage | undefined)[]> {
  const { members, standbys = [], servers } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getConfig())
  const others = servers.filter(({ id }) => members.indexOf(id) > 0 || standbys.includes(id))
  const way = { ...(await httpWayTo(settings)), group: settings.group }
  const { answers, failures } = await askServers<TokenFingerprints[]>(others, '/tokens', way)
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
export async function tokenNamesIn(settings: Settings, groups: Iterable<string>): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>()
  const known = await groupsNow(settings, TIMEOUT_MS).catch(() => new Map<string, unknown>())
  for (const group of new Set(groups)) {
    // Errors are ignored, because the caller shows the fingerprint of a token whose name is unknown.
    const tokens = known.has(group) ? await fingerprintsIn(settings, group).catch(() => undefined) : undefined
    for (const { id, fingerprints } of tokens ?? []) for (const each of fingerprints) names.set(`${group} ${each}`, id)
  }
  return names
}
