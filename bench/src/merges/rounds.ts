// Runs rounds on one value in one system. In a round, two copies are edited independently, each one syncs, and the
// first one syncs again, so that both have all edits.
import { editorOf, type Kind, SCRIPTS } from './edits.js'
import { type Json, textOf } from '@coppice/mergeable'
import { median } from '../base/stats.js'
import { processorMs, since, type Synced, type System } from './system.js'

export interface Plan {
  /** The number of edits of both copies together. */
  readonly edits: number
  /** The number of edits of each copy in a round. */
  readonly each: number
  /** No new round starts after this many seconds of CPU time. */
  readonly seconds: number
}

export interface Row {
  readonly kind: Kind
  readonly system: string
  readonly edits: number
  readonly editUs: number
  /** Medians. */
  readonly syncBytes: number
  readonly syncMs: number
  readonly storeMs: number
  readonly contentBytes: number
  readonly stateBytes: number
}

/** The share of rounds that is not measured, because the code is still being compiled. */
const WARMUP = 1 / 5

export async function rowOf<K extends Kind>(system: System, kind: K, { edits, each, seconds }: Plan): Promise<Row> {
  const begun = process.cpuUsage()
  const value = await system.share(kind)
  const editors = [editorOf(0), editorOf(1)]
  const { fill, edit } = SCRIPTS[kind]
  value.edit(0, (filled) => fill(filled, editors[0]!))
  for (const copy of [0, 1]) await value.sync(copy)
  const syncs: (Synced & { readonly ms: number })[] = []
  let made = 0
  let editMs = 0
  while (made < edits && since(begun) < seconds * 1_000) {
    const now = Math.min(each, Math.ceil((edits - made) / 2))
    for (const editor of editors) {
      const change = (changed: Parameters<typeof edit>[0]): void => {
        for (let i = 0; i < now; i++) edit(changed, editor)
      }
      editMs += processorMs(() => value.edit(editor.copy, change)).ms
      made += now
    }
    for (const copy of [0, 1, 0]) {
      const before = process.cpuUsage()
      const synced = await value.sync(copy)
      syncs.push({ ...synced, ms: since(before) })
    }
  }
  const [mine, theirs] = [0, 1].map((copy) => textOf(JSON.parse(JSON.stringify(value.content(copy))) as Json))
  if (mine !== theirs) throw new Error(`${system.name}: the copies of a ${kind} differ after a sync`)
  const late = syncs.slice(Math.floor(syncs.length * WARMUP))
  const middle = (of: (sync: (typeof late)[number]) => number): number => median(late.map(of))
  return {
    kind,
    system: system.name,
    edits: made,
    editUs: (editMs / made) * 1_000,
    syncBytes: middle(({ bytes }) => bytes),
    syncMs: middle(({ ms }) => ms),
    storeMs: middle(({ storeMs }) => storeMs),
    contentBytes: Buffer.byteLength(mine!),
    stateBytes: value.stateBytes(),
  }
}
