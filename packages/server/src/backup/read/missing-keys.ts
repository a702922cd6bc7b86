// Reports the keys that a backup, a restore or a recovery lacks because their values are damaged, or their ttl is over.
import { isUtf8 } from 'node:buffer'
import type { ClusterId, GroupName } from '@coppice/protocol'
import type { Loss, LostValue } from '@coppice/replica/internal/helpers'
import * as z from 'zod'
import { ExitError, EXIT } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { jsonText } from '../../base/terminal.ts'

/** One key, or the index of a write that needed a lost value. An item with neither is a key that only a restore can name. */
export const missingItemSchema = z.object({
  group: z.string(),
  key: z.string().optional(),
  /** Replaces `key` if that is not UTF-8. */
  keyBase64: z.string().optional(),
  write: z.number().optional(),
})
export type MissingItem = z.infer<typeof missingItemSchema>

/** A scheduled backup was written with all groups, but without some values. */
export class LostValuesError extends ExitError {
  readonly cluster: ClusterId

  constructor(cluster: ClusterId, message: string) {
    super(EXIT.incomplete, message)
    this.cluster = cluster
  }
}

export function missingInState(group: GroupName, { keys, writes }: Loss): MissingItem[] {
  return [...keys.map((key) => itemOf(group, Buffer.from(key))), ...writes.map((write) => ({ group, write }))]
}

export function missingInFile(group: GroupName, lost: readonly LostValue[]): MissingItem[] {
  return lost.map(({ key }) => (key === undefined ? { group } : itemOf(group, Buffer.from(key, 'base64'))))
}

function itemOf(group: GroupName, key: Buffer): MissingItem {
  return isUtf8(key) ? { group, key: key.toString() } : { group, keyBase64: key.toString('base64') }
}

export function describeMissing({ group, key, keyBase64, write }: MissingItem): string {
  if (write !== undefined)
    return `group ${group}: the write at index ${write} needed a damaged value, so its effects may be missing`
  const name = key === undefined ? keyBase64 && `${keyBase64} (base64)` : jsonText(key)
  return `group ${group}: ${name === undefined ? 'a key' : `the key ${name}`} is missing, because its value is damaged`
}

export function describeDroppedHistory(group: GroupName): string {
  return `group ${group}: the key history is dropped, wholly or in part, because of damage, so earlier versions may be unreadable`
}

/** The field for `-o json`, which complete results do not have. */
export function lostField(lost: readonly MissingItem[]): { lost?: readonly MissingItem[] } {
  return lost.length === 0 ? {} : { lost }
}

/** Lists the items. If there are any, the command exits with the code for an incomplete result. */
export function reportMissing(lost: readonly MissingItem[]): void {
  for (const item of lost) note(describeMissing(item))
  if (lost.length > 0) process.exitCode = EXIT.incomplete
}

/** Tells the operator about the keys that a restore has left out because their ttl is over. */
export function noteExpired(group: string, expired: number): void {
  if (expired === 0) return
  const keys = expired === 1 ? `1 key of group ${group} has` : `${expired} keys of group ${group} have`
  note(`${keys} expired in the meantime; --keep-expired would keep such keys`)
}
