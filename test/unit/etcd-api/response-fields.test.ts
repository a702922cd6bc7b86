// Compares the fields of every response with etcd's proto files, which the npm package etcd3 has. The differential tests
// show that the fields are also filled in.
import { createRequire } from 'node:module'
import protobuf from 'protobufjs'
import { expect, test } from 'vitest'
import { decodeResponse } from '../../../packages/etcd-api/src/schema/message.js'
import { METHODS } from '../../../packages/etcd-api/src/services/index.js'
import { unsupported } from '../../../packages/etcd-api/src/services/unsupported.js'

const NEVER_SET = [
  // etcd reports a failed grant in the call's status too.
  'LeaseGrantResponse.error',
  // A replica is listed only once it is a member.
  'Member.isLearner',
  'StatusResponse.isLearner',
]

const file = createRequire(import.meta.url).resolve('etcd3/proto/rpc.proto')
const root = new protobuf.Root().loadSync(file, { keepCase: true })
root.resolveAll()
const rpcs = (root.lookup('etcdserverpb') as protobuf.Namespace).nestedArray
  .filter((each) => each instanceof protobuf.Service)
  .flatMap(({ name, methodsArray }) => methodsArray.map((rpc) => ({ rpc, name: `/etcdserverpb.${name}/${rpc.name}` })))

/** Yields the path to each field of a message and of the messages in it. */
function* pathsOf(type: protobuf.Type, above: protobuf.Field[] = []): Generator<protobuf.Field[]> {
  for (const field of type.fieldsArray.filter((each) => !above.includes(each)))
    if (field.resolvedType instanceof protobuf.Type) yield* pathsOf(field.resolvedType, [...above, field])
    else yield [...above, field]
}

function messageWith([field, ...rest]: protobuf.Field[]): object {
  const value = rest.length > 0 ? messageWith(rest) : ['string', 'bytes'].includes(field!.type) ? 'AAAA' : 1
  return { [field!.name]: field!.repeated ? [value] : value }
}

test('each field of a response has the number and the name that it has in etcd, or is known to stay unset', () => {
  const missing = new Set<string>()
  for (const { rpc, name } of rpcs) {
    const ours = METHODS.find((each) => each.name === name)?.response
    if (ours === undefined) continue
    const theirs = rpc.resolvedResponseType!
    for (const path of pathsOf(theirs)) {
      let json = ours.toJson(decodeResponse(ours, theirs.encode(messageWith(path)).finish()) as object)
      for (const field of path) json = [(json as Record<string, unknown> | undefined)?.[field.name]].flat()[0]
      if (json === undefined) missing.add(`${path.at(-1)!.parent!.name}.${path.at(-1)!.name}`)
    }
  }
  expect([...missing].sort()).toEqual(NEVER_SET)
})

test("each of etcd's methods is served, or names the command that replaces it", () => {
  const others = rpcs.map(({ name }) => name).filter((name) => !METHODS.some((each) => each.name === name))
  expect(others.filter((name) => unsupported(name).message.includes('--help'))).toEqual([])
})
