// Tells the operator, and scripts, that a result lacks keys whose values are damaged.
import { describeMissing, type MissingItem } from '@coppice/server/internal/backup'
import { EXIT } from '@coppice/server/internal/base'
import { note } from '../base/output.js'

/** Lists the items. If there are any, the command exits with the code for an incomplete result. */
export function reportMissing(lost: readonly MissingItem[]): void {
  for (const item of lost) note(describeMissing(item))
  if (lost.length > 0) process.exitCode = EXIT.incomplete
}
