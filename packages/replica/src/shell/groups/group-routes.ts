// /groups lists and changes the groups that this process hosts.
import { readBody } from '@coppice/runtime'
import { groupToDropIn, groupToHostIn, isName } from '@coppice/protocol'
import { mediaTypeOf, sendText, routesOf, HttpError, type Route, type Call } from '@coppice/runtime/server'
import { GroupRefused, type ReplicaProcess } from './replica-process.ts'

const MAX_BYTES = 10_000

/** Creates the /groups routes. `process` returns undefined until the process has started. */
export function groupRoutes(process: () => ReplicaProcess | undefined): ReadonlyMap<string, Route> {
  const begun = (): ReplicaProcess => {
    const found = process()
    if (found === undefined) throw new GroupRefused('the server is starting; try again')
    return found
  }
  return routesOf({
    '/groups': () => begun().groups,
    '/groups/upload': async ({ request, response, url }) => {
      if (mediaTypeOf(request) !== 'application/octet-stream')
        return sendText(response, 'an upload must be of the type application/octet-stream', 415)
      const group = url.searchParams.get('name') ?? ''
      if (!isName(group)) return sendText(response, 'the parameter "name" must be the name of a group', 400)
      await begun().upload(group, url.searchParams.has('first'), request)
      return { group }
    },
    '/groups/restore': changing(groupToHostIn, async ({ group, machine, wanted, keepExpired }) => ({
      group,
      expired: await begun().restore(group, { machine, wanted }, keepExpired),
    })),
    '/groups/host': changing(groupToHostIn, async ({ group, check = false, machine, wanted }) => {
      const spec = { machine, wanted }
      await (check ? begun().check(group, spec) : begun().add(group, spec))
      return { group }
    }),
    '/groups/drop': changing(groupToDropIn, async (group) => ({ group, data: await begun().remove(group) })),
  })
}

function changing<Question, Reply>(
  questionIn: (text: string) => Question,
  change: (question: Question) => Promise<Reply>,
) {
  return async ({ request, auditDetails = {} }: Call): Promise<Reply> => {
    // A browser must send a CORS preflight for this content type, which prevents cross-site requests.
    if (mediaTypeOf(request) !== 'application/json')
      throw new HttpError(415, 'the request must have the content type application/json')
    let question: Question
    try {
      question = questionIn((await readBody(request, MAX_BYTES)) ?? '')
    } catch (error) {
      throw new HttpError(400, `invalid request: ${(error as Error).message}`)
    }
    Object.assign(auditDetails, typeof question === 'string' ? { group: question } : question)
    return change(question).catch((error: unknown) => {
      throw error instanceof GroupRefused ? new HttpError(409, error.message) : error
    })
  }
}
