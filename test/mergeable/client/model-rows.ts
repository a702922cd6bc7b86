// The part of the edit model that edits the rows which migrations move between containers, and follows them in the store.
//
// A mark is a token that is added to one row, together with an increment and with a character in the row's note. In every
// run, a mark leaves the store only if a user has removed it or its row, or if an outcome names it. If all layouts of the
// run keep the identity of rows, migrations must be invisible: no row is duplicated, and no edit strays or is dropped.
// The one exception is a row that is added to a group which a migration has concurrently left out for being empty.
import type { Superseded } from '@coppice/mergeable'
import { groupOf, type Row, type Version } from './model-versions.ts'

const characterOf = (mark: string): string => String.fromCodePoint(0x4e00 + Number(mark.slice(2, -1)))

export class RowModel {
  readonly #keepsIdentity: boolean
  readonly #versions: readonly Version[]
  readonly #check: (holds: boolean, what: string) => void
  /** The name of the row to which each mark was added, and the user who added it. */
  readonly #marks = new Map<string, { readonly row: string; readonly user: string }>()
  /** The names of the rows and the marks that any user has removed, even if the edit was undone. */
  readonly #removed = new Set<string>()
  /** The names of the rows whose title any user has set. */
  readonly #retitled = new Set<string>()
  /** The marks in the store, each with the name of the row that has it. */
  #stored = new Map<string, string>()
  readonly #everStored = new Set<string>()
  #rows: readonly Row[] = []
  /** Whether the key was deleted or the store was restored. */
  #wasReset = false

  constructor(versions: readonly Version[], check: (holds: boolean, what: string) => void) {
    this.#keepsIdentity = versions.every(({ keepsIdentity }) => keepsIdentity)
    this.#versions = versions
    this.#check = check
  }

  /** Makes a random edit. Returns the row name or the mark that it has removed, if any. */
  edit(user: string, version: Version, view: unknown, draft: unknown, token: string, random: () => number) {
    const slots = version.slots(view)
    const slot = slots[Math.floor(random() * slots.length)]
    const dice = random()
    if (slot === undefined || (dice < 0.4 && slots.length < 4))
      return version.add(draft, [{ name: token, marks: [], count: 0, note: '' }], view)
    const { name, marks, note } = slot.row
    // Once positions have become keys, a late device can renumber the rows in the store. A concurrent removal by key then
    // hits another row, as it would if the application itself renumbered its keys.
    const hasPositions = this.#versions
      .slice(1, this.#versions.indexOf(version) + 1)
      .some(({ name }) => name === 'mapByPosition')
    if (dice > 0.88 && !hasPositions) {
      slot.remove(draft)
      for (const each of [name, ...marks]) this.#removed.add(each)
      return name
    }
    const row = slot.at(draft)
    if (dice > 0.74) {
      this.#retitled.add(name)
      return row.title.set(token)
    }
    const own = marks.find((mark) => this.#marks.get(mark)!.user === user)
    if (dice > 0.64 && own !== undefined) {
      row.marks.delete(own)
      row.count.add(-1)
      row.note.set(note.replace(characterOf(own), ''))
      this.#removed.add(own)
      return this.#keepsIdentity ? own : undefined
    }
    row.marks.add(token)
    row.count.add(1)
    row.note.splice(Math.floor(random() * (note.length + 1)), 0, characterOf(token))
    this.#marks.set(token, { row: name, user })
  }

  /** A copy that recovers its data after a restore can repeat the deletion, so it counts as a removal of every mark. */
  keyDeleted(): void {
    for (const mark of this.#everStored) this.#removed.add(mark)
    this.reset()
  }

  reset(): void {
    this.#wasReset = true
    this.#stored.clear()
  }

  /** Checks the store's rows. `isNamed` says whether an outcome has named a token, or is going to. */
  checkStore(rows: readonly Row[], isNamed: (token: string) => boolean): void {
    const stored = new Map(rows.flatMap(({ name, marks }) => marks.map((mark) => [mark, name] as const)))
    for (const [mark, name] of this.#stored) {
      if (stored.has(mark) || this.#isRemoved(mark) || this.#removed.has(name)) continue
      this.#check(!this.#keepsIdentity && isNamed(mark), `${mark} was wiped from the store, but nobody has removed it`)
    }
    this.#stored = stored
    for (const mark of stored.keys()) this.#everStored.add(mark)
    this.#rows = rows
    if (!this.#keepsIdentity) return
    for (const [mark, name] of stored)
      this.#check(this.#marks.get(mark)!.row === name, `${mark} has strayed to ${name}`)
    if (this.#wasReset) return
    this.#check(new Set(rows.map(({ name }) => name)).size === rows.length, 'a row was duplicated')
    for (const { name, marks, count, note } of rows) {
      this.#check(count === marks.length, `an increment of ${name} was lost or repeated`)
      const isSame = [...note].sort().join() === marks.map(characterOf).sort().join()
      this.#check(isSame, `a character in the note of ${name} was lost or repeated`)
    }
  }

  /** Checks a merged sync. `removed` has the rows and marks that the user has removed since the last one. */
  checkMerged(
    removed: ReadonlySet<string>,
    superseded: readonly Superseded[],
    isNamed: (token: string) => boolean,
  ): void {
    if (this.#wasReset) return
    const named = JSON.stringify(superseded)
    const hasTitleKeys = this.#versions.slice(1).some(({ name }) => name === 'mapByTitle')
    for (const token of removed) {
      // A late device that has changed a title replaces the row's key, and a concurrent removal of the old key misses it.
      if (hasTitleKeys && this.#retitled.has(token)) continue
      const isStored = this.#stored.has(token) || this.#rows.some(({ name }) => name === token)
      // If an outcome has named the row before, the store can have it twice, and the user has removed only one of the two.
      const isTwin = isStored && !this.#keepsIdentity && isNamed(token)
      this.#check(!isStored || isTwin || named.includes(token), `the removal of ${token} was lost silently`)
    }
    if (!this.#keepsIdentity) return
    const dropped = JSON.stringify(superseded.filter((each) => !this.#isInEmptiedGroup(each)))
    for (const mark of this.#marks.keys())
      this.#check(
        !dropped.includes(mark) || this.#isRemoved(mark),
        `${mark} was dropped, but nobody has removed its row`,
      )
  }

  /**
   * A migration to `mapOfLists` makes a key only for a group that has rows. It therefore turns the removal of a group's last
   * row into the deletion of the key, which wins over a concurrent insertion, as in any map.
   */
  #isInEmptiedGroup({ path, reason }: Superseded): boolean {
    const hasGroups = this.#versions.slice(1).some(({ name, field }) => name === 'mapOfLists' && field === path[0])
    if (!hasGroups || reason !== 'deleted' || path.length !== 2) return false
    return [...this.#removed].some((name) => !this.#marks.has(name) && groupOf({ name }) === path[1])
  }

  #isRemoved(mark: string): boolean {
    return this.#removed.has(mark) || this.#removed.has(this.#marks.get(mark)!.row)
  }
}
