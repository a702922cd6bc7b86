// Automerge: documents compare their heads and exchange the changes that the other one lacks.
import { requireClient } from '../peers/clients.js'
import type { Kind, Verbs } from './edits.js'
import { processorMs, type Shared, type System } from './system.js'

interface Counter {
  increment(by: number): void
}
interface Row {
  title: string
  count: Counter
}
interface Content {
  counter: Counter
  readonly set: Record<string, boolean>
  readonly map: Record<string, Row>
  readonly list: string[]
  readonly queue: string[]
  text: string
}
type Doc = Readonly<Content>
interface Automerge {
  readonly Counter: new (value?: number) => Counter
  from(content: Partial<Content>): Doc
  clone(doc: Doc): Doc
  change(doc: Doc, work: (content: Content) => void): Doc
  splice(content: Content, path: readonly string[], at: number, length: number, text: string): void
  getHeads(doc: Doc): readonly string[]
  saveSince(doc: Doc, heads: readonly string[]): Uint8Array
  loadIncremental(doc: Doc, changes: Uint8Array): Doc
  save(doc: Doc): Uint8Array
}

const COPIES = 2
const HASH_BYTES = 32

function verbsOf(automerge: Automerge, content: Content): Verbs {
  const { set, map, list, queue } = content
  const rowAt = (key: string): Row => {
    map[key] ??= { title: '', count: new automerge.Counter() }
    return map[key]
  }
  return {
    counter: { add: (by) => content.counter.increment(by) },
    set: {
      has: (element) => set[element] === true,
      add: (element) => void (set[element] = true),
      delete: (element) => void delete set[element],
    },
    map: {
      has: (key) => map[key] !== undefined,
      rename: (key, title) => void (rowAt(key).title = title),
      count: (key, by) => rowAt(key).count.increment(by),
      delete: (key) => void delete map[key],
    },
    list: {
      get length() {
        return list.length
      },
      insert: (at, element) => void list.splice(at, 0, element),
      delete: (at) => void list.splice(at, 1),
    },
    queue: {
      get length() {
        return queue.length
      },
      push: (element) => void queue.push(element),
      pop: () => void queue.shift(),
    },
    text: {
      splice: (at, length, inserted) => automerge.splice(content, ['text'], at, length, inserted),
    },
  }
}

export const automerge: System = {
  name: 'Automerge',
  share<K extends Kind>(kind: K) {
    const library = requireClient<Automerge>('@automerge/automerge')
    const empty: Content = { counter: new library.Counter(), set: {}, map: {}, list: [], queue: [], text: '' }
    let store = library.from({ [kind]: empty[kind] })
    const copies = Array.from({ length: COPIES }, () => library.clone(store))
    /** The heads that each copy had in common with the store at their last sync. */
    const met = copies.map((doc) => library.getHeads(doc))
    const shared: Shared<K> = {
      edit(copy, change) {
        copies[copy] = library.change(copies[copy]!, (content) => change(verbsOf(library, content)[kind]))
      },
      sync(copy) {
        const sent = library.saveSince(copies[copy]!, met[copy]!)
        const { result: answer, ms: storeMs } = processorMs(() => {
          const lacking = library.saveSince(store, met[copy]!)
          store = library.loadIncremental(store, sent)
          return lacking
        })
        copies[copy] = library.loadIncremental(copies[copy]!, answer)
        met[copy] = library.getHeads(store)
        const bytes = sent.length + answer.length + HASH_BYTES * met[copy].length
        return Promise.resolve({ bytes, storeMs })
      },
      content: (copy) => copies[copy]![kind],
      stateBytes: () => library.save(store).length,
    }
    return Promise.resolve(shared)
  },
}
