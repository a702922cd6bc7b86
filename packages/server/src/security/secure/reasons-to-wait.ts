// The reasons not to secure a cluster yet: servers that are not ready, and clients that would be rejected.
import type { AdminClient } from '@coppice/clerk'
import { askServer } from '../../base/ask-server.ts'
import { ExitError, EXIT } from '../../base/exit.ts'
import { isOpen, type ServerAuthMode } from './ask-security.ts'

/** Throws if servers or clients would be locked out. The error names the servers and counts the clients. */
export async function refuseLosses(admin: AdminClient, authModes: readonly ServerAuthMode[]): Promise<void> {
  const open = authModes.filter(({ authMode }) => isOpen(authMode)).map(({ id }) => id)
  const silent = authModes.filter(({ authMode }) => authMode === 'silent').map(({ id }) => id)
  const lacking = await lackingAt(admin, authModes)
  const reasons = [
    ...(open.length === 0 ? [] : [`no certificate on ${open.join(', ')} (run "coppice secure" again)`]),
    ...(silent.length === 0 ? [] : [`no answer from ${silent.join(', ')} (start all servers first)`]),
    ...(lacking === 0 ? [] : [`${lacking} client connections without TLS or a token`]),
  ]
  if (reasons.length === 0) return
  throw new ExitError(
    EXIT.conditionNotMet,
    `servers or clients would be locked out: ${reasons.join('; ')}. Add --force to enforce TLS and tokens anyway`,
  )
}

async function lackingAt(admin: AdminClient, authModes: readonly ServerAuthMode[]): Promise<number> {
  const answers = await Promise.all(
    authModes
      .filter(({ authMode }) => authMode !== 'silent')
      .map(({ role, address }) => askServer(admin, role, address)),
  )
  return answers.reduce((sum, answer) => sum + ('silence' in answer ? 0 : (answer.lacking ?? 0)), 0)
}
