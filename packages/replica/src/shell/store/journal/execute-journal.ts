// Turns the outcome of a request to the journal's files into an input of the core.
import { noSpaceCodeOf } from '@coppice/runtime/server'
import type { JournalDone, JournalEffect } from '../../../core/journal/requests.ts'
import type { JournalStorage } from '../storage.ts'

/** Executes a request of the journal. A failure is a result too. */
export function executeJournal(files: JournalStorage, { token, request }: JournalEffect): Promise<JournalDone> {
  return files.execute(request).then(
    (bytes) => ({ kind: 'journalDone', token, bytes }),
    (error: Error) => ({
      kind: 'journalDone',
      token,
      error: error.message,
      isNoSpace: noSpaceCodeOf(error) !== undefined,
    }),
  )
}
