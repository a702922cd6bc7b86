// Lets a transaction notice `Map.prototype.delete.call(map, key)` on the view of a Map or a Set. Other writes that bypass the
// view's methods change its underlying collection, but that collection lacks the key, so a deletion would leave no trace.
import { draftOf } from '../core/state/draft.ts'
import { running } from './forbidden.ts'

let isPatched = false

export function patchCollections(): void {
  if (isPatched) return
  isPatched = true
  for (const { prototype } of [Map, Set]) {
    const { delete: native, clear } = prototype
    const wrappers = {
      delete(this: Set<unknown>, key: unknown): boolean {
        if (running.scope !== undefined && draftOf(this) !== undefined) clear.call(this)
        return native.call(this, key)
      },
    }
    Object.defineProperty(prototype, 'delete', { value: wrappers.delete })
  }
}
