// Directed scenarios about access tokens. Tokens are revoked while some servers cannot learn of the revocation, and the
// tokens' holders keep sending requests to every server.
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { ClerkId, ClientToReplica, Message, RegisteredMessage, RepliesMessage } from '@coppice/protocol'
import { encodePut } from '@coppice/vkv/core'
import {
  decodeCacheOpened,
  decodeKeepReply,
  encodeCacheClose,
  encodeCacheKeep,
  encodeCacheOpen,
  KEEP_DONE,
} from '@coppice/vkv/internal'
import { askOnce, check, opsOf, type TokenOwner } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

/** After a revocation, every holder tries its token at every server for this many ms. */
const TRIED_MS = 700

export const TOKEN_SCENARIOS: readonly Scenario[] = [
  // A member and a config server can reach only each other and the clients. The group continues without the member, and
  // both partitioned servers still consider the token valid.
  scripted('token-is-revoked-behind-those-cut-off', async (s) => {
    const owner = s.w.tokens.owner('owner')
    const life = (await s.w.tokens.begin(owner))!
    await s.sleep(300)
    const island = [s.members[2]!.id, s.c.configs.find((host) => host !== s.leader)!.id]
    const others = s.c.names.filter((name) => !island.includes(name))
    for (const name of island) s.cut(name, others)
    check(await s.until(() => s.running(2), 4_000), 'I10', () => 'nobody goes on without the member')
    await s.w.tokens.end(owner, life)
    await s.sleep(TRIED_MS)
    life.forgotten = true
  }),
  // A member is cut off and replaced, and its log still has the token. The token's holder asks it for the next epoch's
  // configuration, which arrives when the partition ends.
  scripted('revoked-token-waits-for-the-next-epoch', async (s) => {
    const owner = s.w.tokens.owner('owner')
    const life = (await s.w.tokens.begin(owner))!
    await s.sleep(300)
    const removed = s.members[2]!
    s.cut(removed.id, s.c.names)
    check(await s.until(() => s.running(2), 4_000), 'I10', () => 'nobody goes on without the member')
    await s.w.tokens.end(owner, life)
    const link = s.c.newClient('searcher', { kind: 'token', hash: life.hash }).dial(removed.address)
    link.send({ kind: 'getConfig', requestId: 0, group: DEFAULT_GROUP })
    await s.sleep(50)
    s.join(removed.id, s.c.names)
    await s.sleep(TRIED_MS)
    life.forgotten = true
  }),
  // A backup holds its lease, but for a while does not receive the record that revokes a token. Meanwhile another
  // client writes keys that the token's holder is watching.
  scripted('token-is-revoked-and-a-backup-hears-late', async (s) => {
    const owner = s.w.tokens.owner('owner')
    const life = (await s.w.tokens.begin(owner))!
    await s.sleep(300)
    const backup = s.members[1]!.id
    const stop = s.lose((_from, to, { kind }) => to === backup && kind === 'append')
    const revoked = s.w.tokens.end(owner, life)
    await s.sleep(400)
    stop()
    await revoked
    const writer = s.client('writer')
    for (let waited = 0; waited < TRIED_MS; waited += 50) {
      await writer.puts(`${life.id}/other`, 1)
      await s.sleep(50)
    }
    life.forgotten = true
  }),
  // A client guesses another client's session id (clerkId), which is easy to do, and sends a request under that id with
  // its own token.
  scripted('token-is-used-for-the-clerk-of-another', async (s) => {
    const [own, other] = await twoPrograms(s)
    const write = encodePut(bytesOf(s, 'token-1/b'), bytesOf(s, 'secret'))
    check((await own.asks(write)).kind === 'replies', 'I10', () => 'its own token does not write')
    const guessed = await other.asksAs(own, write)
    check(guessed.kind === 'refused', 'I11', () => 'another token hears what the clerk was answered')
  }),
  // A client guesses the id of another client's cache, which is easy to do, and tries to close that cache with its own
  // token.
  scripted('token-is-used-for-the-cache-of-another', async (s) => {
    const [own, other] = await twoPrograms(s)
    const holder = decodeCacheOpened(replyIn(await own.asks(encodeCacheOpen(5_000))))
    await other.asks(encodeCacheClose(holder))
    const { status } = decodeKeepReply(replyIn(await own.asks(encodeCacheKeep(holder))))
    check(status === KEEP_DONE, 'I11', () => 'another token has closed the cache')
  }),
]

/** A program with a token and a clerk of its own. */
interface Program {
  readonly clerkId: ClerkId
  /** Returns the primary's reply to this operation. */
  asks(operation: Uint8Array): Promise<Message>
  /** Sends the operation as if it were the other program's first request. */
  asksAs(other: Program, operation: Uint8Array): Promise<Message>
}

async function twoPrograms(s: Script): Promise<[Program, Program]> {
  const owner = s.w.tokens.owner('owner')
  return [await program(s, owner, 1), await program(s, owner, 2)]
}

async function program(s: Script, owner: TokenOwner, number: number): Promise<Program> {
  const hash = (await owner.create(`token-${number}`, number))!
  const host = s.c.newClient(`holder${number}`, { kind: 'token', hash })
  const ask = async (question: ClientToReplica): Promise<Message> => {
    const answer = await askOnce(host, s.members[0]!.address, question, 1_000)
    check(answer !== undefined, 'I10', () => `nobody answers ${host.id}`)
    return answer!
  }
  const begun = await ask({ kind: 'register', nonce: bytesOf(s, `holder${number}`.padEnd(16)) })
  check(begun.kind === 'registered', 'I10', () => 'no clerk is made')
  const { clerkId } = begun as RegisteredMessage
  let requests = 0
  const request = (of: ClerkId, id: number, operation: Uint8Array): Promise<Message> =>
    ask({ kind: 'requests', clerkId: of, firstRequestId: id, firstIncomplete: id, count: 1, ops: opsOf(operation) })
  return {
    clerkId,
    asks: (operation) => request(clerkId, ++requests, operation),
    asksAs: (other, operation) => request(other.clerkId, 1, operation),
  }
}

/** The reply of the single answered operation, without its status and length. */
function replyIn(answer: Message): Uint8Array {
  check(answer.kind === 'replies', 'I10', () => `an operation is answered by ${answer.kind}`)
  const { buffer, start, end } = (answer as RepliesMessage).replies
  return buffer.subarray(start + 5, end)
}

function bytesOf(s: Script, text: string): Uint8Array {
  const out = new Uint8Array(text.length)
  s.c.bytes.writeLatin1(out, text, 0)
  return out
}
