// The versions of the application in a run of the edit model. Each version keeps the same rows in another layout of
// containers, and migrates from every earlier version in one step, as an application would: through views and drafts.
import {
  counter,
  type DraftOf,
  latest,
  list,
  listOf,
  type ListOfDraft,
  map,
  type MapDraft,
  type MergeType,
  option,
  orset,
  record,
  set,
  sharedText,
  tuple,
} from '@coppice/mergeable'

const rowType = (marks: ReturnType<typeof set>) =>
  record({ name: latest(), title: latest(), marks, count: counter(), note: sharedText() })
type RowType = ReturnType<typeof rowType>
type RowDraft = DraftOf<RowType>
type Rows = ListOfDraft<RowDraft>

/** The view of a row. Its `name` is unique and never changes. */
export interface Row {
  readonly name: string
  readonly title?: string | undefined
  readonly marks: readonly string[]
  readonly count: number
  readonly note: string
}

/** A row of a view, with the means to change it in the draft `D` of the same value. */
interface Slot<D> {
  readonly row: Row
  at(draft: D): RowDraft
  remove(draft: D): void
}

interface Layout<V = never, D = never> {
  /** False if a migration to this layout cannot keep the identity of rows. */
  readonly keepsIdentity: boolean
  type(row: RowType): MergeType
  slots(view: V): readonly Slot<D>[]
  /** Appends rows to a draft that has the view `view`. A migration has no view, and the draft is then cleared first. */
  add(draft: D, rows: readonly Row[], view: V | undefined): void
}

/** The group of a row in the layouts that have two groups. */
export const groupOf = ({ name }: Pick<Row, 'name'>): string => (Number(name.slice(2, -1)) % 2 === 0 ? 'even' : 'odd')

function fill(draft: RowDraft, { name, title, marks, count, note }: Row, hasName = true): void {
  if (hasName) draft.name.set(name)
  if (title !== undefined) draft.title.set(title)
  for (const mark of marks) draft.marks.add(mark)
  draft.count.add(count)
  draft.note.set(note)
}

function clear(draft: ListOfDraft<unknown> | MapDraft<unknown>): void {
  for (const step of 'ids' in draft ? draft.ids : draft.keys) draft.delete(step)
}

function listSlots<D>(rows: readonly Row[], listIn: (draft: D) => Rows): Slot<D>[] {
  return rows.map((row, i) => ({
    row,
    at: (draft) => listIn(draft).at(listIn(draft).ids[i]!),
    remove: (draft) => listIn(draft).delete(listIn(draft).ids[i]!),
  }))
}

function mapSlots<D>(rows: Record<string, Row>, mapIn: (draft: D) => MapDraft<RowDraft>): Slot<D>[] {
  return Object.entries(rows).map(([key, row]) => ({
    row: { ...row, name: row.name ?? key },
    at: (draft) => mapIn(draft).at(key),
    remove: (draft) => mapIn(draft).delete(key),
  }))
}

/** A map. A migration chooses the keys with `keyOf`, and later rows get their name as the key. */
function keyed(keyOf?: (row: Row, position: number) => string): Layout<Record<string, Row>, MapDraft<RowDraft>> {
  return {
    keepsIdentity: keyOf === undefined,
    type: (row) => map(row),
    slots: (view) => mapSlots(view, (draft) => draft),
    add(draft, rows, view) {
      if (view === undefined) clear(draft)
      for (const [i, row] of rows.entries())
        fill(draft.at(view === undefined && keyOf ? keyOf(row, i) : row.name), row, keyOf !== undefined)
    },
  }
}

const layout = <V, D>(definition: Layout<V, D>): Layout => definition as unknown as Layout

const LAYOUTS: Record<string, Layout> = {
  map: layout(keyed()),
  mapByTitle: layout(keyed(({ name, title }) => `${name}/${title}`.replaceAll('tk', ''))),
  mapByPosition: layout(keyed((_, position) => String(position))),
  listOf: layout<Row[], Rows>({
    keepsIdentity: true,
    type: (row) => listOf(row),
    slots: (view) => listSlots(view, (draft) => draft),
    add(draft, rows, view) {
      if (view === undefined) clear(draft)
      for (const row of rows) draft.insert((each) => fill(each, row))
    },
  }),
  option: layout<Row[] | null, { some: Rows; clear(): void }>({
    keepsIdentity: true,
    type: (row) => option(listOf(row)),
    slots: (view) => listSlots(view ?? [], (draft) => draft.some),
    add(draft, rows, view) {
      if (view === undefined) clear(draft.some)
      // These rows are filled after their insertion, and in reverse order.
      for (const row of rows.toReversed()) fill(draft.some.at(draft.some.insert(() => undefined)), row)
    },
  }),
  tuple: layout<[Record<string, Row>, Row[]], [MapDraft<RowDraft>, Rows]>({
    keepsIdentity: true,
    type: (row) => tuple(map(row), listOf(row)),
    slots: ([even, odd]) => [
      ...mapSlots(even, (draft: [MapDraft<RowDraft>, Rows]) => draft[0]),
      ...listSlots(odd, (draft: [MapDraft<RowDraft>, Rows]) => draft[1]),
    ],
    add(draft, rows, view) {
      if (view === undefined) draft.forEach(clear)
      for (const row of rows)
        if (groupOf(row) === 'even') fill(draft[0].at(row.name), row)
        else draft[1].insert((each) => fill(each, row))
    },
  }),
  mapOfLists: layout<Record<string, Row[]>, MapDraft<Rows>>({
    keepsIdentity: true,
    type: (row) => map(listOf(row)),
    slots: (view) => Object.entries(view).flatMap(([key, rows]) => listSlots(rows, (draft) => draft.at(key))),
    add(draft, rows, view) {
      if (view === undefined) clear(draft)
      for (const row of rows) draft.at(groupOf(row)).insert((each) => fill(each, row))
    },
  }),
  // A section has no counterpart in the other layouts, and two devices can each create a section for the same group.
  listOfLists: layout<{ group: string; rows: Row[] }[], ListOfDraft<{ group: RowDraft['name']; rows: Rows }>>({
    keepsIdentity: false,
    type: (row) => listOf(record({ group: latest(), rows: listOf(row) })),
    slots: (view) => view.flatMap(({ rows }, i) => listSlots(rows, (draft) => draft.at(draft.ids[i]!).rows)),
    add(draft, rows, view) {
      if (view === undefined) clear(draft)
      const ids = new Map(view?.map(({ group }, i) => [group, draft.ids[i]!]))
      for (const row of rows) {
        const group = groupOf(row)
        const id = ids.get(group) ?? draft.insert((section) => section.group.set(group))
        ids.set(group, id)
        draft.at(id).rows.insert((each) => fill(each, row))
      }
    },
  }),
  orderAndMap: layout<
    { order: string[]; byName: Record<string, Row> },
    { order: DraftOf<ReturnType<typeof list>>; byName: MapDraft<RowDraft> }
  >({
    keepsIdentity: true,
    type: (row) => record({ order: list(), byName: map(row) }),
    slots: ({ order, byName }) =>
      order
        .filter((name) => name in byName)
        .map((name) => ({
          row: { ...byName[name]!, name },
          at: (draft) => draft.byName.at(name),
          remove: (draft) => (draft.order.delete(name), draft.byName.delete(name)),
        })),
    add({ order, byName }, rows, view) {
      if (view === undefined) clear(byName)
      if (view === undefined) for (const name of [...order.values]) order.delete(name)
      for (const row of rows) {
        if (!byName.has(row.name)) order.insert(row.name)
        fill(byName.at(row.name), row, false)
      }
    },
  }),
}

/** One version of the application. Its methods take the view and the draft of the whole document. */
export class Version {
  readonly name: string
  readonly keepsIdentity: boolean
  /** The field of the document that has the rows. */
  readonly field: string
  readonly type: MergeType
  readonly #layout: Layout

  constructor(name: string, field: string, marks: ReturnType<typeof set>) {
    this.#layout = LAYOUTS[name]!
    this.name = name
    this.keepsIdentity = this.#layout.keepsIdentity
    this.field = field
    this.type = this.#layout.type(rowType(marks))
  }

  slots(view: unknown): readonly Slot<unknown>[] {
    return this.#layout.slots(this.#in(view)).map(({ row, at, remove }) => ({
      row,
      at: (draft) => at(this.#in(draft)),
      remove: (draft) => remove(this.#in(draft)),
    }))
  }

  rows(view: unknown): readonly Row[] {
    return this.#layout.slots(this.#in(view)).map(({ row }) => row)
  }

  add(draft: unknown, rows: readonly Row[], view?: unknown): void {
    this.#layout.add(this.#in(draft), rows, view === undefined ? undefined : this.#in(view))
  }

  #in(document: unknown): never {
    return (document as Record<string, never>)[this.field]!
  }
}

/** Draws two to four versions. The first has the type version 1. */
export function drawVersions(random: () => number): readonly Version[] {
  const names = [...Object.keys(LAYOUTS), 'map', 'listOf', 'listOf']
  let field = 'rows'
  return Array.from({ length: 2 + Math.floor(random() * 3) }, (_, i) => {
    if (random() < 0.25) field = `rows${i + 1}`
    return new Version(names[Math.floor(random() * names.length)]!, field, random() < 0.5 ? set() : orset())
  })
}
