// Finds the shared texts in a working copy by their paths, replaces them, and keeps the handles that are open on them.
import type { MergeType } from '../../merge-type.ts'
import { type Step, isBuiltIn, traitsOf } from '../../structure/traits.ts'
import { arrayOfRuns, listOfRuns } from '../../text/run-array.ts'
import type { RunList } from '../../text/run-list.ts'
import type { TextRun } from '../../text/runs.ts'
import { checkedKey } from '../../types/maps.ts'
import { CopiesError } from '../copies-error.ts'
import type { CopyEntry } from '../copy/copy-entry.ts'
import { appended, type CopyState, derived, latestOf } from '../copy/copy-state.ts'
import { checkNotEditing } from '../copy/guarded-edit.ts'
import type { CopyPorts } from '../ports.ts'
import { TextHandle } from './text-handle.ts'
import { type OwnChange, TextTracker } from './text-tracker.ts'
import type { WorkspaceState } from '../storage/workspace-state.ts'

export class CopyTexts {
  readonly #state: WorkspaceState
  readonly #entry: CopyEntry
  readonly #ports: CopyPorts
  readonly #open = new Map<string, { readonly handle: TextHandle; readonly tracker: TextTracker }>()
  /** Set while the application's own change is being made. */
  #own: OwnChange | undefined = undefined

  constructor(state: WorkspaceState, entry: CopyEntry, ports: CopyPorts) {
    this.#ports = ports
    this.#state = state
    this.#entry = entry
  }

  /** Returns the handle of the text at `path`, which is the same until it is closed. */
  open(path: readonly Step[]): TextHandle {
    checkPath(this.#entry, path)
    const name = JSON.stringify(path)
    const known = this.#open.get(name)
    if (known !== undefined) return known.handle
    const tracker = new TextTracker(this.#read(path))
    const stopObserving = this.#state.observe(this.#entry, () => tracker.follow(this.#read(path), this.#own))
    const handle = new TextHandle(tracker, {
      stamps: this.#state.stamps,
      ports: this.#ports,
      write: (list, change) => this.#write(path, list, change),
      close: () => {
        stopObserving()
        this.#open.delete(name)
      },
    })
    this.#open.set(name, { handle, tracker })
    return handle
  }

  /** Sets the state that results from an edit by the application, and then calls the listeners of the texts. */
  edited(state: CopyState, change: OwnChange = { cause: 'edit', join: false }): void {
    this.#own = change
    try {
      this.#state.set(this.#entry, state)
    } finally {
      this.#own = undefined
    }
    for (const { tracker } of this.#open.values()) tracker.deliver()
  }

  #read(path: readonly Step[]): RunList | undefined {
    let { type } = this.#entry
    let { value } = latestOf(this.#entry.state)
    for (const step of path) {
      const container = traitsOf(type).container!
      value = container.get(value, step)
      if (value === undefined) return undefined
      type = container.typeAt(step)!
    }
    return listOfRuns(value as readonly TextRun[])
  }

  #write(path: readonly Step[], list: RunList, change: OwnChange): void {
    checkNotEditing(this.#entry)
    const { type, state } = this.#entry
    const before = latestOf(state)
    this.edited(appended(state, derived(type, before, replaced(type, before.value, path, list))), change)
  }
}

function checkPath({ type, kind }: CopyEntry, path: readonly Step[]): void {
  const found = path.reduce<MergeType | undefined>((at, step) => {
    const container = at && traitsOf(at).container
    if (typeof step !== (container?.kind === 'tuple' ? 'number' : 'string')) return undefined
    if (container?.kind === 'map') checkedKey(step as string)
    return container?.kind === 'option' && step !== 'some' ? undefined : container?.typeAt(step)
  }, type)
  if (found !== undefined && isBuiltIn(found) && found.name === 'sharedText') return
  throw new CopiesError(
    'INVALID_ARGUMENT',
    `text: the path ${JSON.stringify(path)} does not lead to a sharedText in ${kind.key}, whose type is ${type.name}`,
  )
}

/** Returns `value` with another text at `path`. A missing map key or option is created, as by a draft. */
function replaced(type: MergeType, value: unknown, [step, ...rest]: readonly Step[], list: RunList): unknown {
  if (step === undefined) return arrayOfRuns(list)
  const container = traitsOf(type).container!
  const [childType, child] = [container.typeAt(step)!, container.get(value, step)]
  if (child === undefined && container.kind === 'listOf')
    throw new CopiesError('INVALID_ARGUMENT', `the text cannot be edited: its list has no element with the id ${step}`)
  return container.with(value, new Map([[step, replaced(childType, child ?? childType.empty, rest, list)]]))
}
