// Drafts of dates and byte arrays. The command gets a real copy instead of a proxy. When the command ends, the copy is
// compared with the original to detect writes.
import { sameBytes } from '@coppice/protocol'
import { copyBytes } from '../data/bytes.ts'
import { dateOf, isDate } from '../data/dates.ts'
import { Draft, type DraftOwner, type Settlement } from './draft.ts'

export class LeafDraft extends Draft<Date | Uint8Array> {
  constructor(transaction: DraftOwner, base: Date | Uint8Array, parent: Draft | undefined, key: unknown) {
    super(transaction, base, parent, key)
    this.view = isDate(base) ? dateOf(base.getTime()) : copyBytes(base)
    if (!isDate(base)) transaction.reads?.addSequence(base, parent!, key)
  }

  /** Marks the draft as dirty if the command has modified its copy. */
  detectWrite(): void {
    const { base, view } = this
    const isSame = isDate(base)
      ? Object.is(base.getTime(), (view as Date).getTime())
      : sameBytes(base, view as Uint8Array)
    if (!isSame || (isDate(base) && Object.keys(view).length > 0)) this.willWrite(undefined)
  }

  settle(commit: Settlement): object {
    return commit.copy(this.view)
  }
}
