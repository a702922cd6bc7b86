// Executes an undo plan in transactions of a few hundred keys. A key that has changed since the plan was made is
// skipped.
import { CoppiceError } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import type { Db } from '@coppice/vkv'
import { refusalMessage } from './merge-answers.ts'
import { Pool } from './pool.ts'
import type { LeftAlone, UndoStep } from './undo-plan.ts'

/** The number of keys per transaction. Each key takes two parts: a condition and a write. */
const KEYS_PER_TXN = 500
const BYTES_PER_TXN = 1024 * 1024
const TXNS_AT_ONCE = 16

/** Changes that free space come first, because a full quota or a full group may refuse the rest. */
const PHASES = ['delete', 'shrink', 'restore', 'change'] as const

const CHANGED = 'it has changed since the plan was made'

/** Returns the skipped keys. `plannedAt` is the `performance.now()` at which the plan was made. */
export async function undo(db: Db, steps: readonly UndoStep[], plannedAt: number): Promise<LeftAlone[]> {
  const left: LeftAlone[] = []
  for (const phase of PHASES) {
    const pool = new Pool(TXNS_AT_ONCE, TXNS_AT_ONCE * BYTES_PER_TXN)
    for (const batch of batchesOf(steps.filter((step) => phaseOf(step) === phase))) {
      const bytes = batch.reduce((sum, step) => sum + bytesOf(step), 0)
      await pool.run(bytes, () => carryOut(db, batch, plannedAt, left))
    }
    await pool.end()
  }
  return left
}

function phaseOf(step: UndoStep): (typeof PHASES)[number] {
  return step.kind === 'change' && step.shrinks ? 'shrink' : step.kind
}

async function carryOut(db: Db, batch: UndoStep[], plannedAt: number, left: LeftAlone[]): Promise<void> {
  const [first] = batch
  if (first !== undefined && 'mergeable' in first && first.mergeable !== undefined) return merge(db, first, left)
  let steps = batch
  while (steps.length > 0) {
    const txn = db.kv.bytes.txn().dynamic()
    const passed = performance.now() - plannedAt
    for (const step of steps) {
      const { key } = step
      txn.check(key, step.ifVersion)
      if (step.kind === 'delete') txn.delete(key)
      else txn.put(key, step.value, lifetimeOf(step, passed))
    }
    try {
      const result = await txn.commit()
      if (result.ok) return
      const isNamed = ({ key }: UndoStep): boolean => nodeText.decode(key) === result.failed
      const changed = steps.filter(isNamed)
      steps = steps.filter((step) => !isNamed(step))
      // The reply names the changed key as a string, and different binary keys can decode to the same string. If
      // several steps match, retry each one separately.
      if (changed.length === 1) left.push({ key: changed[0]!.key, why: CHANGED })
      else for (const step of changed) await carryOut(db, [step], plannedAt, left)
    } catch (error) {
      // A key that belongs to a session always gets its own transaction, so SESSION_ENDED can concern only the batch's
      // single key.
      if (!(error instanceof CoppiceError) || error.code !== 'SESSION_ENDED') throw error
      left.push({ key: first!.key, why: 'the key belonged to a session that has ended' })
      return
    }
  }
}

function lifetimeOf(step: UndoStep, passedMs: number): { ttl?: number; session?: number } {
  if (step.kind === 'delete') return {}
  const { endsInMs, session } = step
  return {
    // The key keeps its original expiry time. If that has passed, the key expires with the next tick.
    ...(endsInMs === undefined ? {} : { ttl: Math.max(1, endsInMs - passedMs) }),
    ...(session === undefined ? {} : { session }),
  }
}

/** Reverts a mergeable value. With the current version as the common ancestor, the merge yields the old value. */
async function merge(db: Db, step: UndoStep, left: LeftAlone[]): Promise<void> {
  if (step.kind === 'delete' || step.mergeable === undefined) return
  const { key, ifVersion, value, mergeable } = step
  const lca = { version: ifVersion }
  const [answer] = await db.kv.merge([
    { key, ...mergeable, ifVersion, lca, incoming: { value: nodeText.decode(value) } },
  ])
  if (answer !== undefined && 'ok' in answer) return
  left.push({ key, why: answer !== undefined && 'changed' in answer ? CHANGED : refusalMessage(answer) })
}

function* batchesOf(steps: readonly UndoStep[]): Generator<UndoStep[]> {
  let batch: UndoStep[] = []
  let bytes = 0
  for (const step of steps) {
    // A key that needs a merge, or whose session could fail the whole transaction, gets its own batch.
    if (step.kind !== 'delete' && (step.mergeable !== undefined || step.session !== undefined)) {
      yield [step]
      continue
    }
    if (batch.length === KEYS_PER_TXN || (batch.length > 0 && bytes + bytesOf(step) > BYTES_PER_TXN)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(step)
    bytes += bytesOf(step)
  }
  if (batch.length > 0) yield batch
}

function bytesOf(step: UndoStep): number {
  return step.key.length + (step.kind === 'delete' ? 0 : step.value.length)
}
