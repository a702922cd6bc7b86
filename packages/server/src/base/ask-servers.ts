// Sends one HTTP request to all servers of a cluster, and collects their JSON responses.
import type { ConfigState } from '@coppice/protocol'
import type { JsonPath, ReplyOf } from '@coppice/protocol/internal/routes'
import { ReplyError, type HttpCall } from '@coppice/runtime'
import { askRoute, type HttpWay } from './ask-http.ts'
import { ExitError, EXIT, messageOf } from './exit.ts'

const TIMEOUT_MS = 5_000

export interface Server {
  readonly id: string
  readonly address: string
}

export interface Responses<T> {
  readonly answers: readonly (Server & { readonly value: T })[]
  readonly failures: readonly (Server & { readonly error: ExitError })[]
}

/** The config servers and replicas of these groups, each once. */
export function serversOf(...states: readonly ConfigState[]): Server[] {
  const all = states.flatMap(({ configServers, servers }) => [...configServers, ...servers])
  return [...new Map(all.map(({ id, address }) => [address, { id, address }])).values()]
}

export async function askServers<P extends JsonPath>(
  servers: readonly Server[],
  path: P,
  way: HttpWay,
  query?: HttpCall['query'],
): Promise<Responses<ReplyOf<P>>> {
  const results = await Promise.all(
    servers.map(async (server) => {
      try {
        return { ...server, value: await askRoute(server.address, path, way, { query, withinMs: TIMEOUT_MS }) }
      } catch (error) {
        return { ...server, error: failureOf(server, error) }
      }
    }),
  )
  return {
    answers: results.flatMap((result) => ('value' in result ? [result] : [])),
    failures: results.flatMap((result) => ('error' in result ? [result] : [])),
  }
}

function failureOf({ id }: Server, error: unknown): ExitError {
  if (!(error instanceof ReplyError)) return new ExitError(EXIT.noQuorum, `${id} does not answer: ${messageOf(error)}`)
  const verb = error.status === 200 ? '' : ' refuses'
  return new ExitError(error.isDenied ? EXIT.auth : EXIT.error, `${id}${verb}: ${error.message}`)
}
