// Supplies a backup file with intact copies of what is damaged on the local disk (PROTOCOL 7 H1, V3).
import type { ReplicaInput } from '../../io.ts'
import type { Services } from '../../services/services.ts'

export function loadForBackup(
  s: Pick<Services, 'recovered' | 'step'>,
  { token, into, damaged }: Extract<ReplicaInput, { kind: 'loadValues' }>,
): void {
  const { changes: journal, journalIo } = s.recovered
  const answer = (): void => void s.step.effects.push({ kind: 'valuesLoaded', token })
  if (!('crc' in damaged)) return journal.values?.loader.load(into, damaged, answer)
  // The backup may hold a journal that has been replaced since.
  const block = journal.blocks.find(({ at, crc }) => at === damaged.at && crc === damaged.crc)
  if (block === undefined) return answer()
  journalIo.suspect(block)
  journalIo.copies!.fetch(block, (copy) => {
    if (copy !== undefined) into.set(copy)
    answer()
  })
}
