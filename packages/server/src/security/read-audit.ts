// Merges the audit logs of all servers in time order.
import type { AuditEntry } from '@coppice/protocol/internal/routes'
import { askServers, serversOf } from '../base/ask-servers.ts'
import { EXIT } from '../base/exit.ts'
import { configStateOf, type Operator } from '../base/operator.ts'
import { tokenNamesIn } from './tokens/group-tokens.ts'

/** Returns the `newest` entries of the last `sinceMs`. `problems` has a message for each server that did not answer. */
export async function readAudit(
  operator: Operator,
  sinceMs: number | undefined,
  newest: number,
): Promise<{ entries: AuditEntry[]; problems: string[] }> {
  const state = await configStateOf(operator)
  const query = { since: sinceMs === undefined ? 0 : Math.max(0, Date.now() - sinceMs), limit: newest }
  const { answers, failures } = await askServers(serversOf(state), '/audit', await operator.httpWay(), query)
  if (answers.length === 0) throw (failures.find(({ error }) => error.exitCode === EXIT.auth) ?? failures[0]!).error
  const found = answers
    .flatMap(({ value }) => value)
    .sort((x, y) => Date.parse(x.time) - Date.parse(y.time))
    .slice(-newest)
  // Config servers do not store tokens, so their audit entries identify a token only by its fingerprint. Look up
  // the names.
  const unnamed = found
    .filter(({ actor }) => actor.kind === 'token' && actor.name === undefined)
    .map(({ group }) => group)
  const names = unnamed.length === 0 ? new Map<string, string>() : await tokenNamesIn(operator, unnamed)
  const entries = found.map((entry) => {
    const { actor, group } = entry
    return { ...entry, actor: { ...actor, name: actor.name ?? names.get(`${group} ${actor.fingerprint}`) } }
  })
  return { entries, problems: failures.map(({ error }) => error.message) }
}
