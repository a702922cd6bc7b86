// Runs the application's edit function on a draft (the object through which it changes the value). Rejects every use
// that would silently lose an edit: assigning to the draft, calling the draft after the function has returned, and
// starting another edit of the same copy inside the function.
import { edit, type MergeType, type Stamps } from '../../merge-type.ts'
import type { Migrate } from '../../migration/migration.ts'
import { isBuiltIn, traitsOf } from '../../structure/traits.ts'
import { CopiesError } from '../copies-error.ts'
import type { CopyEntry } from './copy-entry.ts'

type Draft = Record<string | symbol, unknown>

/** Applies `change` to a value of the copy, and returns the new value. */
export function guardedEdit(entry: CopyEntry, value: unknown, stamps: Stamps, change: (draft: never) => void): unknown {
  const { type } = entry
  checkNotEditing(entry)
  const scope = { isOpen: true }
  entry.isEditing = true
  try {
    return edit(type, value, stamps, (draft) => change(guarded(type, draft, scope) as never))
  } finally {
    entry.isEditing = scope.isOpen = false
  }
}

/** Makes a migration throw if it returns a promise, because its result would lack all that it writes after an `await`. */
export function guardedMigrate(migrate: Migrate): Migrate {
  return (...args) => {
    const result = migrate(...args) as Partial<PromiseLike<unknown>> | undefined
    if (typeof result?.then !== 'function') return
    throw new CopiesError(
      'INVALID_ARGUMENT',
      'migrate must be synchronous, but it returned a promise; load what it needs before you call open',
    )
  }
}

export function checkNotEditing({ kind, isEditing }: CopyEntry): void {
  if (isEditing === true)
    throw new CopiesError(
      'INVALID_ARGUMENT',
      `an edit of ${kind.key} cannot start inside another edit; use the draft of the outer edit instead`,
    )
}

/**
 * Wraps the draft of a built-in type in a proxy that rejects misuse. The draft of a custom type is not wrapped, because
 * it may be designed for assignments.
 */
function guarded(type: MergeType, draft: unknown, scope: Guard['scope']): unknown {
  return isBuiltIn(type) ? new Proxy(draft as Draft, new Guard(type, scope)) : draft
}

class Guard implements ProxyHandler<Draft> {
  readonly type: MergeType
  readonly scope: { readonly isOpen: boolean }

  constructor(type: MergeType, scope: Guard['scope']) {
    this.type = type
    this.scope = scope
  }

  get(draft: Draft, name: string | symbol): unknown {
    const member = draft[name]
    if (typeof name === 'symbol' || !Object.hasOwn(draft, name)) return member
    const { container } = traitsOf(this.type)
    if (container?.kind === 'record' || container?.kind === 'tuple') {
      const part = container.typeAt(container.kind === 'tuple' ? Number(name) : name)
      return part === undefined ? member : guarded(part, member, this.scope)
    }
    if (name === 'values' || name === 'vertices' || name === 'edges') return Object.freeze(member)
    const child = (inner: unknown): unknown => guarded(container!.types[0]!, inner, this.scope)
    if (name === 'some') return child(member)
    if (typeof member !== 'function') return member
    return (...args: unknown[]): unknown => {
      if (!this.scope.isOpen) {
        const message = `${name}() was called on a draft after its edit had ended; the function of an edit must be synchronous`
        throw new CopiesError('INVALID_ARGUMENT', message)
      }
      const [first] = args
      if (container?.kind === 'listOf' && name === 'insert' && typeof first === 'function')
        args[0] = (inner: unknown): unknown => first(child(inner))
      const result: unknown = member.apply(draft, args)
      return container !== undefined && name === 'at' ? child(result) : result
    }
  }

  set(_: Draft, name: string | symbol): never {
    throw new TypeError(`cannot assign to ${String(name)} of a draft; call a method instead, such as set() or add()`)
  }

  deleteProperty(_: Draft, name: string | symbol): never {
    throw new TypeError(`cannot delete ${String(name)} of a draft; call its method delete() instead`)
  }
}
