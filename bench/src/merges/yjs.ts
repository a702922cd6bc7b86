// Yjs: documents compare their state vectors and exchange what the other one lacks. Yjs has no counter, so this uses
// one number per writer, as its users do.
import { requireClient } from '../peers/clients.js'
import type { Kind, Verbs } from './edits.js'
import { processorMs, type Shared, type System } from './system.js'

interface YMap {
  has(key: string): boolean
  get(key: string): unknown
  set(key: string, value: unknown): void
  delete(key: string): void
}
interface YSequence {
  readonly length: number
  insert(at: number, content: string | readonly string[]): void
  delete(at: number, length: number): void
}
interface YDoc {
  readonly clientID: number
  getMap(name: string): YMap
  getArray(name: string): YSequence
  getText(name: string): YSequence
  transact(work: () => void): void
  toJSON(): unknown
}
interface Yjs {
  readonly Doc: new () => YDoc
  readonly Map: new () => YMap
  encodeStateVector(doc: YDoc): Uint8Array
  encodeStateAsUpdate(doc: YDoc, has?: Uint8Array): Uint8Array
  applyUpdate(doc: YDoc, update: Uint8Array): void
}

const COPIES = 2

function verbsOf(yjs: Yjs, doc: YDoc): Verbs {
  const map = doc.getMap('map')
  const [list, queue, text] = [doc.getArray('list'), doc.getArray('queue'), doc.getText('text')]
  const [sums, set] = [doc.getMap('counter'), doc.getMap('set')]
  const mine = String(doc.clientID)
  const add = (to: YMap, by: number, key = mine): void => to.set(key, ((to.get(key) as number | undefined) ?? 0) + by)
  const recordAt = (key: string): YMap => {
    if (!map.has(key)) map.set(key, new yjs.Map())
    return map.get(key) as YMap
  }
  return {
    counter: { add: (by) => add(sums, by) },
    set: { has: (element) => set.has(element), add: (element) => set.set(element, true), delete: (e) => set.delete(e) },
    map: {
      has: (key) => map.has(key),
      rename: (key, title) => recordAt(key).set('title', title),
      count: (key, by) => add(recordAt(key), by, `count ${mine}`),
      delete: (key) => map.delete(key),
    },
    list: {
      get length() {
        return list.length
      },
      insert: (at, element) => list.insert(at, [element]),
      delete: (at) => list.delete(at, 1),
    },
    queue: {
      get length() {
        return queue.length
      },
      push: (element) => queue.insert(queue.length, [element]),
      pop: () => queue.delete(0, 1),
    },
    text: {
      splice(at, length, inserted) {
        text.delete(at, length)
        text.insert(at, inserted)
      },
    },
  }
}

export const yjs: System = {
  name: 'Yjs',
  share<K extends Kind>(kind: K) {
    const library = requireClient<Yjs>('yjs')
    const { encodeStateAsUpdate, encodeStateVector, applyUpdate } = library
    const store = new library.Doc()
    const copies = Array.from({ length: COPIES }, () => {
      const doc = new library.Doc()
      return { doc, value: verbsOf(library, doc)[kind] }
    })
    const shared: Shared<K> = {
      edit: (copy, change) => copies[copy]!.doc.transact(() => change(copies[copy]!.value)),
      sync(copy) {
        const { doc } = copies[copy]!
        const has = encodeStateVector(store)
        const sent = encodeStateAsUpdate(doc, has)
        const wanted = encodeStateVector(doc)
        const { result: answer, ms: storeMs } = processorMs(() => {
          applyUpdate(store, sent)
          return encodeStateAsUpdate(store, wanted)
        })
        applyUpdate(doc, answer)
        const bytes = [has, sent, wanted, answer].reduce((sum, { length }) => sum + length, 0)
        return Promise.resolve({ bytes, storeMs })
      },
      content: (copy) => (copies[copy]!.doc.toJSON() as { readonly [K in Kind]: unknown })[kind],
      stateBytes: () => encodeStateAsUpdate(store).length,
    }
    return Promise.resolve(shared)
  },
}
