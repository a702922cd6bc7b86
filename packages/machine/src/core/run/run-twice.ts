// Runs a command twice on the same state and compares the outcomes. A command that depends on anything but its state,
// input and context makes a simulation unrepeatable, and makes replicas diverge before log format 7.
import { EMPTY_BYTES, Reader, sameBytes, type BytesPort } from '@coppice/protocol'
import { copyOf } from '../data/copy.ts'
import { pathOf } from '../data/data.ts'
import { decodeData } from '../data/decode.ts'
import { brief, differenceIn, type Difference } from '../data/difference.ts'
import { Transaction } from '../state/transaction.ts'
import type { Outcome } from '../task.ts'
import { decodeReply, failedReply } from '../wire.ts'

interface Run {
  readonly transaction: Transaction
  readonly outcome: Outcome
}

/** Returns undefined if the runs must be repeated with all their drafts (see `Transaction.maxDrafts`). */
export function runTwice(
  name: string,
  root: object,
  run: (on: Transaction) => Outcome,
  port: BytesPort,
  maxDrafts: number,
): Outcome | undefined {
  const once = (): Run => {
    const transaction = new Transaction(root)
    transaction.maxDrafts = maxDrafts
    return { transaction, outcome: run(transaction) }
  }
  const [first, second] = [once(), once()]
  const isSame = isSameOutcome(first.outcome, second.outcome)
  // Finding a difference reads the whole state again.
  const isUsable = [first, second].every(
    ({ transaction }) => !(isSame ? transaction.needsAllDrafts : transaction.hasDroppedDrafts),
  )
  const difference = isSame || !isUsable ? undefined : differenceBetween(first, second, port)
  first.transaction.close()
  second.transaction.close()
  if (difference === undefined) return isUsable ? second.outcome : undefined
  const message =
    `${name} was run twice on the same state with different results, first at ${difference.place}: ` +
    'a command may depend only on its state, its input and its context'
  return {
    reply: failedReply({ name: 'UnrepeatableError', message, code: 'NOT_REPEATABLE' }, port),
    // The differing values go into the server's log and not into the reply, because the reply must be the same on every
    // replica.
    report: `${message} (${brief(difference.one)}, then ${brief(difference.two)})`,
  }
}

const isSameOutcome = (one: Outcome, two: Outcome): boolean =>
  sameBytes(one.reply, two.reply) &&
  sameBytes(one.patch ?? EMPTY_BYTES, two.patch ?? EMPTY_BYTES) &&
  differenceIn(one.published, two.published, []) === undefined

function differenceBetween(one: Run, two: Run, port: BytesPort): (Difference & { place: string }) | undefined {
  const [first, second] = [decodeReply(one.outcome.reply, port), decodeReply(two.outcome.reply, port)]
  if (first.kind !== 'done' || second.kind !== 'done') {
    const found = differenceIn(first, second, [])
    return found && { ...found, place: 'the error that it throws' }
  }
  const published = ({ outcome }: Run) =>
    outcome.published?.map(({ topic, payload }) => ({ topic, value: decodeData(new Reader(payload), port) }))
  const found =
    differenceIn(stateAfter(one), stateAfter(two), []) ??
    differenceIn(published(one), published(two), ['published']) ??
    differenceIn(first.value, second.value, ['result'])
  if (found === undefined) return undefined
  const [area, part, ...rest] = found.path
  return { ...found, place: pathOf('', area === 'outbox' && part === 'waiting' ? ['effects', ...rest] : found.path) }
}

/** Copies the whole state, which is acceptable because the runs are already known to differ. */
function stateAfter({ transaction }: Run): unknown {
  transaction.resume()
  return copyOf(transaction.root.view, '', undefined, Infinity)
}
