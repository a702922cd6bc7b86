// Sends one HTTP request to all servers of a cluster, and collects their JSON responses.
import type { ConfigState } from '@coppice/protocol'
import { askHttp, type HttpWay } from './ask-http.js'
import { ExitError, EXIT, messageOf } from './exit.js'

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

export async function askServers<T>(servers: readonly Server[], path: string, way: HttpWay): Promise<Responses<T>> {
  const results = await Promise.all(
    servers.map(async (server) => {
      const failed = (code: number, why: string): Responses<T>['failures'][number] => {
        return { ...server, error: new ExitError(code, `${server.id} ${why}`) }
      }
      try {
        const { status, body } = await askHttp(server.address, path, way, { withinMs: TIMEOUT_MS })
        if (status === 200) return { ...server, value: JSON.parse(body) as T }
        return failed(status === 401 || status === 403 ? EXIT.auth : EXIT.error, `refuses: ${body.trim()}`)
      } catch (error) {
        return failed(EXIT.noQuorum, `does not answer: ${messageOf(error)}`)
      }
    }),
  )
  return {
    answers: results.flatMap((result) => ('value' in result ? [result] : [])),
    failures: results.flatMap((result) => ('error' in result ? [result] : [])),
  }
}
