// /groups lists and changes the groups that this process hosts. It is open only to callers that may access everything
// that the server stores.
import { readBody } from '@coppice/runtime'
import { groupToDropIn, groupToHostIn, isName } from '@coppice/protocol'
import type { AuditAction } from '@coppice/protocol/internal/helpers'
import {
  mediaTypeOf,
  sendJson,
  sendText,
  type CallerCredentials,
  type HttpRefusal,
  type Route,
} from '@coppice/runtime/server'
import { GroupRefused, type ReplicaProcess } from './replica-process.js'

const MAX_BYTES = 10_000

/** Creates the /groups routes. `process` returns undefined until the process has started. */
export function groupRoutes(
  process: () => ReplicaProcess | undefined,
  refusalOf: (who: CallerCredentials) => Promise<HttpRefusal | undefined>,
): ReadonlyMap<string, Route> {
  const begun = (): ReplicaProcess => {
    const found = process()
    if (found === undefined) throw new GroupRefused('the server is starting; try again')
    return found
  }
  const changing = <T>(
    audit: AuditAction,
    questionIn: (text: string) => T,
    change: (question: T) => Promise<object>,
  ): Route => ({
    for: 'readers',
    method: 'POST',
    audit,
    answer: async (call) => {
      const { response, who } = call
      // A browser must send a CORS preflight for this content type, which prevents cross-site requests.
      if (mediaTypeOf(call.request) !== 'application/json')
        return sendText(response, 'the request must have the content type application/json', 415)
      const refusal = await refusalOf(who)
      if (refusal !== undefined) return sendText(response, refusal.words, refusal.status)
      let question: T
      try {
        question = questionIn((await readBody(call.request, MAX_BYTES)) ?? '')
      } catch (error) {
        return sendText(response, `invalid request: ${(error as Error).message}`, 400)
      }
      Object.assign(call.auditDetails ?? {}, typeof question === 'string' ? { group: question } : question)
      try {
        sendJson(response, await change(question))
      } catch (error) {
        if (!(error instanceof GroupRefused)) throw error
        sendText(response, error.message, 409)
      }
    },
  })
  const upload: Route = {
    for: 'readers',
    method: 'POST',
    answer: async ({ request, response, url, who }) => {
      if (mediaTypeOf(request) !== 'application/octet-stream')
        return sendText(response, 'an upload must be of the type application/octet-stream', 415)
      const refusal = await refusalOf(who)
      if (refusal !== undefined) return sendText(response, refusal.words, refusal.status)
      const group = url.searchParams.get('name') ?? ''
      if (!isName(group)) return sendText(response, 'the parameter "name" must be the name of a group', 400)
      await begun().upload(group, url.searchParams.has('first'), request)
      sendJson(response, { group })
    },
  }
  return new Map<string, Route>([
    ['/groups/upload', upload],
    [
      '/groups/restore',
      changing('group.restore', groupToHostIn, async ({ group, machine, wanted }) => {
        await begun().restore(group, { machine, wanted })
        return { group }
      }),
    ],
    ['/groups', { for: 'readers', answer: ({ response }) => sendJson(response, begun().groups) }],
    [
      '/groups/host',
      changing('group.host', groupToHostIn, async ({ group, check = false, ...spec }) => {
        await (check ? begun().check(group, spec) : begun().add(group, spec))
        return { group }
      }),
    ],
    [
      '/groups/drop',
      changing('group.drop', groupToDropIn, async (group) => ({ group, data: await begun().remove(group) })),
    ],
  ])
}
