// The owner of the committed state. Every change passes through it, so that snapshots in progress stay consistent, the
// index of pending work stays current, and the primary's outcomes are complete.
import type { BytesPort } from '@coppice/protocol'
import { OutcomeWriter } from './outcomes.ts'
import { changeOf } from './patch/read.ts'
import { patchOf } from './patch/write.ts'
import type { Root } from './root.ts'
import { StateBuild } from './state/build.ts'
import { Commit, type AliasRule } from './state/commit.ts'
import { applyEdit, backingOf, type Change } from './state/edit.ts'
import { ObjectBuilder } from './state/stored.ts'
import { Transaction } from './state/transaction.ts'
import { StateWalk } from './state/walk.ts'
import { WorkIndex } from './work/work-index.ts'

const IMAGE_PIECE_BYTES = 256 * 1024
const NO_ROOT = new ObjectBuilder(0, true).finish() as Root

/** Encodes a whole state. Each piece is valid until the next one is requested. */
export function* imageOf(root: Root, port: BytesPort): Generator<Uint8Array, void, void> {
  const walk = new StateWalk([root], port, true)
  for (let piece = walk.next(IMAGE_PIECE_BYTES); piece !== undefined; piece = walk.next(IMAGE_PIECE_BYTES)) yield piece
}

export class RootHolder {
  /** The root of the committed state. It is read-only: see state/stored.ts. */
  root = NO_ROOT
  work = new WorkIndex(false)
  readonly outcomes = new OutcomeWriter()
  /**
   * The names of commands that had to restart because they needed a draft (a copy-on-write view) that their transaction
   * had dropped to save memory. Later runs of these commands keep all drafts, which affects only performance.
   */
  readonly revisiting = new Set<string>()
  readonly #port: BytesPort
  readonly #walks = new Set<StateWalk>()
  /** The change that was installed last, and the number of its edits that have been applied. */
  #installed: { readonly edits: Change['edits']; count: number } | undefined

  constructor(port: BytesPort) {
    this.#port = port
  }

  /** Makes a change the current state. A call that was interrupted can be repeated. */
  readonly install = ({ root, edits }: Change): void => {
    if (this.#installed?.edits !== edits) this.#installed = { edits, count: 0 }
    for (const progress = this.#installed; progress.count < edits.length; progress.count++) {
      const edit = edits[progress.count]!
      const backing = backingOf(edit.container)
      if (this.#walks.size > 0) for (const walk of this.#walks) walk.save(backing)
      applyEdit(backing, edit)
      this.work.follow(edit)
    }
    this.root = root as Root
  }

  /** Makes an internal change, which runs no user code. */
  update(change: (root: Root) => void, aliasRule?: AliasRule): void {
    const transaction = new Transaction(this.root)
    change(transaction.root.view as Root)
    const commit = new Commit(transaction, false, aliasRule)
    if (this.outcomes.isOpen) this.outcomes.patch(patchOf(commit, this.#port, false))
    this.install(commit)
    transaction.close()
  }

  applyPatch(patch: Uint8Array): void {
    this.install(changeOf(patch, this.root, this.#port))
  }

  /** Replaces the state. The old one is released first, so that the heap need not hold both. */
  applyImage(pieces: readonly Uint8Array[]): void {
    const build = new StateBuild(this.#port)
    this.load(NO_ROOT)
    for (const piece of pieces) build.add(piece)
    this.load((build.finish() as [Root])[0])
  }

  /**
   * Registers a snapshot in progress, so that it can save each container before a commit modifies it. The returned
   * function unregisters the snapshot.
   */
  track(walk: StateWalk): () => void {
    this.#walks.add(walk)
    return () => void this.#walks.delete(walk)
  }

  load(root: Root): void {
    this.root = root
    this.#installed = undefined
  }
}
