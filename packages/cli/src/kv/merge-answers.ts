// The store's answers about mergeable values. This file needs none of their types, which take long to load.
import type { MergeAnswer, StoredValue } from '@coppice/mergeable'
import { CoppiceError } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'

/** Returns undefined if the value is not mergeable or has been deleted. */
export async function mergeableOf(db: Db, key: string, options: object): Promise<StoredValue | undefined> {
  try {
    return await db.kv.getMergeable(key, options)
  } catch (error) {
    // CONFLICT means that the value is not mergeable.
    if (error instanceof CoppiceError && error.code === 'CONFLICT') return undefined
    throw error
  }
}

/** Explains why a merge was rejected. */
export function refusalMessage(answer: MergeAnswer | undefined): string {
  if (answer === undefined || 'ok' in answer || 'held' in answer) return 'the value was not merged'
  if ('needLca' in answer) return 'the store no longer has that version; give --base instead'
  if ('deleted' in answer) return 'the key was deleted in the meantime'
  if ('refused' in answer) return answer.refused
  if ('tooLarge' in answer) return 'the merged value would be too large, or take too long to merge'
  if ('changed' in answer) return `the key has version ${answer.changed}`
  if ('conflict' in answer) return answer.conflict.message
  const { typeMismatch } = answer
  if (typeMismatch === null) return 'the key has an ordinary value, not a mergeable one'
  return `the key's type is ${typeMismatch.type}, version ${typeMismatch.typeVersion}`
}
