// /status: a line of "coppice status". /backup/source adds what the command must know to choose the replica that supplies
// a group's backup. The admin of the cluster may ask it here, although the group's own connections do not accept that token.
import type { Handler, ObservedServer } from '@coppice/runtime/server'
import { configurationOf, statusFor } from '../ask-itself.ts'

export function statusRoute(server: ObservedServer): Handler<'/status'> {
  return ({ who }) => statusFor(server, who)
}

export function backupSourceRoute(server: ObservedServer): Handler<'/backup/source'> {
  return async ({ who }) => ({ status: await statusFor(server, who), configuration: await configurationOf(server) })
}
