// Change events, stable positions and undo of a shared text. One oracle is a model with plain strings of unique
// characters, and the other is Yjs.
import { counter, listOf, map, option, record, sharedText, type TextChange, tuple } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import * as Y from 'yjs'
import { rounds } from '../../../kit/index.mjs'
import { Device } from '../../support/device.ts'
import { DirectStore, twoCopies } from '../../support/direct-store.ts'
import { seeded } from '../../../kit/random.mjs'

const NOTES = record({ notes: sharedText(), count: counter() })
const seeds = Array.from({ length: rounds(6, 500) }, (_, i) => i + 1)

function generator(seed: number) {
  const random = seeded(seed)
  let code = 0x4e00
  return {
    below: (n: number) => Math.floor(random() * n),
    fresh: (n: number) => Array.from({ length: n }, () => String.fromCharCode(code++)).join(''),
  }
}

function applied(text: string, { splices }: TextChange): string {
  return splices.reduce(
    (now, { at, length, text: inserted }) => now.slice(0, at) + inserted + now.slice(at + length),
    text,
  )
}

/** The characters of `a` that `b` lacks, and those that it has too. */
const minus = (a: string, b: string) => a.replaceAll(/./g, (c) => (b.includes(c) ? '' : c))
const among = (a: string, b: string) => a.replaceAll(/./g, (c) => (b.includes(c) ? c : ''))

/** A model of undo, in terms of the characters that each edit has added and removed. */
class UndoModel {
  readonly steps = { undo: [], redo: [] } as Record<'undo' | 'redo', { added: string; removed: string }[]>
  /** The characters that are missing because of this person. */
  #deleted = ''

  changed(before: string, after: string, onto?: 'undo' | 'redo'): void {
    const step = { added: minus(after, before), removed: minus(before, after) }
    this.#deleted = minus(this.#deleted, step.added) + (onto === undefined ? '' : step.removed)
    if (onto !== undefined) this.steps[onto].push(step)
  }

  /** Takes the latest step that still has an effect. */
  take(direction: 'undo' | 'redo', text: string): { remove: string; restore: string } | undefined {
    const effects = this.steps[direction].map(({ added, removed }) => ({
      remove: among(added, text),
      restore: among(removed, this.#deleted),
    }))
    const at = effects.findLastIndex(({ remove, restore }) => remove + restore !== '')
    if (at >= 0) this.steps[direction].length = at
    return effects[at]
  }
}

test.for(seeds)('three people edit, undo and sync at random, and agree with a plain model, seed %i', async (seed) => {
  const { below, fresh } = generator(seed)
  const store = new DirectStore()
  const people = await Promise.all(
    [0, 1, 2].map(async () => {
      const copy = await (await new Device(store).open()).open('key', NOTES)
      const person = { copy, text: copy.text('notes'), mirror: '', model: new UndoModel() }
      person.text.onChange((change) => {
        const before = person.mirror
        person.mirror = applied(before, change)
        const onto = ({ edit: 'undo', redo: 'undo', undo: 'redo', other: undefined } as const)[change.cause]
        person.model.changed(before, person.mirror, onto)
      })
      return person
    }),
  )
  people[0]!.text.splice(0, 0, fresh(seed % 3 === 0 ? 1_200 : 10))
  for (const { copy } of people) await copy.sync()
  const marks: { position: string; character: string; offset: number }[] = []
  for (let round = 0; round < 200; round++) {
    const person = people[below(3)]!
    const { copy, text, model, mirror: before } = person
    const [dice, at] = [below(20), below(before.length + 1)]
    if (dice < 8) {
      const [length, inserted] = [below(4), fresh(1 + below(4))]
      if (dice < 2) copy.edit((t) => t.notes.splice(at, length, inserted))
      else text.splice(at, length, dice < 4 && at < before.length && length > 0 ? '' : inserted)
      model.steps.redo = []
      expect(person.mirror.slice(0, at)).toBe(before.slice(0, at))
    } else if (dice < 13) {
      const direction = dice < 11 ? 'undo' : 'redo'
      const effect = model.take(direction, before)
      expect(direction === 'undo' ? text.canUndo : text.canRedo).toBe(effect !== undefined)
      expect(text[direction]()).toBe(effect !== undefined)
      const { remove = '', restore = '' } = effect ?? {}
      expect(minus(person.mirror, restore)).toBe(minus(before, remove))
      expect(among(person.mirror, restore)).toBe(restore)
    } else if (dice < 15 && at < before.length) {
      const offset = below(2)
      marks.push({
        position: text.positionAt(at + offset, offset === 0 ? 'next' : 'previous'),
        character: before[at]!,
        offset,
      })
    } else await (dice < 19 ? copy.sync() : copy.pull())
    expect(person.mirror).toBe(copy.view.notes)
    for (const { position, character, offset } of marks) {
      const index = person.mirror.indexOf(character)
      if (index >= 0) expect(text.indexOf(position)).toBe(index + offset)
      else expect(text.indexOf(position)).toBeLessThanOrEqual(text.length)
    }
  }
  for (const { copy } of [...people, ...people]) await copy.sync()
  const { notes } = (await store.view('key')) as { notes: string }
  expect(people.map(({ mirror }) => mirror)).toEqual([notes, notes, notes])
  expect(new Set(notes).size).toBe(notes.length)
})

// Yjs gives restored characters new ids, which only the restoring document knows, and it orders concurrent insertions
// differently. So only one person undoes here, and the two take turns.
test.for(seeds)('undo, redo and positions give the same results as in Yjs, seed %i', async (seed) => {
  const { below, fresh } = generator(seed)
  const first = fresh(seed % 3 === 0 ? 1_200 : 20)
  const { ada, bob } = await twoCopies(sharedText(), (t) => t.set(first))
  const [text, other] = [ada.text(), bob.text()]
  const doc = new Y.Doc()
  const shared = doc.getText()
  shared.insert(0, first)
  const history = new Y.UndoManager(shared, { trackedOrigins: new Set(['ada']), captureTimeout: Infinity })
  const marks: [string, Y.RelativePosition][] = []
  let canJoin = false
  for (let round = 0; round < 200; round++) {
    // Edits stay close together, so that they meet each other's characters.
    const [dice, at] = [below(10), Math.max(0, text.length - below(30))]
    const length = Math.min(below(5), text.length - at)
    const inserted = fresh(length === 0 ? 1 + below(4) : below(3))
    const inYjs = (origin: string) =>
      doc.transact(() => {
        shared.delete(at, length)
        // If Yjs restores several characters as one item, a later undo of their insertion can miss some of them. A gap
        // in its clock keeps each character in an item of its own.
        for (const [i, character] of [...inserted].entries()) {
          shared.insert(at + i, character)
          doc.getMap('gaps').set('gap', 0)
        }
      }, origin)
    if (dice < 3) {
      const join = canJoin && below(2) === 0
      if (!join) history.stopCapturing()
      text.splice(at, length, inserted, { join })
      inYjs('ada')
      canJoin = true
    } else if (dice < 5) {
      await ada.sync()
      await bob.pull()
      other.splice(at, length, inserted)
      await bob.sync()
      await ada.pull()
      inYjs('bob')
    } else if (dice < 9) {
      const direction = dice < 8 ? 'undo' : 'redo'
      expect(text[direction]()).toBe(history[direction]() !== null)
      canJoin = false
    } else {
      const side = below(2)
      marks.push([
        text.positionAt(at, side === 0 ? 'next' : 'previous'),
        Y.createRelativePositionFromTypeIndex(shared, at, -side),
      ])
    }
    expect(text.value, `round ${round}`).toBe(shared.toString())
    expect(marks.map(([position]) => text.indexOf(position))).toEqual(
      marks.map(([, position]) => Y.createAbsolutePositionFromRelativePosition(position, doc)!.index),
    )
  }
})

async function twoTexts(first: string) {
  const { store, ada, bob } = await twoCopies(NOTES, (t) => t.notes.set(first))
  const sync = async () => {
    for (const copy of [ada, bob, ada]) await copy.sync()
  }
  return { store, ada, bob, a: ada.text('notes'), b: bob.text('notes'), sync }
}

test("undo after a sync removes one's own words and keeps what another person typed inside them", async () => {
  const { a, b, sync } = await twoTexts('<>')
  a.splice(1, 0, 'one two')
  await sync()
  b.splice(5, 0, 'AND ')
  await sync()
  a.undo()
  await sync()
  expect([b.value, a.canUndo]).toEqual(['<AND >', false])
  a.redo()
  await sync()
  expect(b.value).toBe('<one AND two>')
})

test('two people who undo the same deletion restore it once, and its positions work again everywhere', async () => {
  const { a, b, sync } = await twoTexts('keep this word')
  const comment = [b.positionAt(5), b.positionAt(9, 'previous')]
  for (const text of [a, b]) text.splice(4, 5, '')
  await sync()
  expect(comment.map((each) => a.indexOf(each))).toEqual([4, 4])
  for (const text of [a, b]) text.undo()
  await sync()
  expect([b.value, ...comment.map((each) => a.indexOf(each))]).toEqual(['keep this word', 5, 9])
})

test('a device that never saw a deleted character resolves its position from the characters before it', async () => {
  const { store, a, sync } = await twoTexts('x'.repeat(2_000))
  for (let at = 0; at < 2_000; at += 10) a.splice(at, 1, 'y')
  const position = a.positionAt(1_505)
  expect(position.length).toBeLessThan(200)
  const elsewhere = async () => {
    await sync()
    const copy = await (await new Device(store).open()).open('key', NOTES)
    await copy.pull()
    return copy.text('notes').indexOf(position)
  }
  a.splice(1_485, 100, '')
  a.splice(0, 0, 'abc')
  expect([a.indexOf(position), await elsewhere()]).toEqual([1_488, 1_488])
  // Beyond eight runs, the error is at most about the length of the deleted text.
  a.splice(1_288, 200, '')
  expect([a.indexOf(position), await elsewhere()]).toEqual([1_288, expect.toSatisfy((at) => at > 1_068 && at <= 1_288)])
})

test('changes are reported in order with their cause, also if a listener edits or subscribes', async () => {
  const { ada, a, b, sync } = await twoTexts('ab')
  const seen: TextChange[] = []
  const late: TextChange[] = []
  const stop = a.onChange(() => {
    stop()
    a.splice(0, 0, '!')
    a.onChange((change) => late.push(change))
  })
  a.onChange((change) => seen.push(change))
  a.edit([
    { at: 0, length: 1, text: 'A' },
    { at: 2, length: 0, text: 'c' },
  ])
  ada.edit((t) => t.count.add(1))
  ada.undo()
  ada.undo()
  b.splice(2, 0, '')
  b.splice(1, 0, '-')
  await sync()
  expect(seen).toEqual([
    {
      cause: 'edit',
      splices: [
        { at: 2, length: 0, text: 'c' },
        { at: 0, length: 1, text: 'A' },
      ],
    },
    { cause: 'edit', splices: [{ at: 0, length: 0, text: '!' }] },
    { cause: 'other', splices: [{ at: 0, length: 1, text: '' }] },
    { cause: 'other', splices: [{ at: expect.any(Number), length: 0, text: '-' }] },
  ])
  expect([late, seen.reduce(applied, 'ab')]).toEqual([seen.slice(2), a.value])
})

test('a splice inside a grapheme has the result that a string has, and undo restores the grapheme', async () => {
  const { a } = await twoTexts('cafe\u0301 👍🏽')
  a.splice(4, 1, '')
  a.splice(7, 2, '')
  expect(a.value).toBe('cafe 👍')
  while (a.undo());
  expect(a.value).toBe('cafe\u0301 👍🏽')
})

test('a path leads through every container, and undo does not bring back a key that another person deleted', async () => {
  const type = record({ docs: map(sharedText()), rows: listOf(tuple(counter(), option(sharedText()))) })
  let id = ''
  const { ada, bob } = await twoCopies(type, (t) => void (id = t.rows.insert(() => undefined)))
  const [doc, cell] = [ada.text('docs', '__proto__'), ada.text('rows', id, 1, 'some')]
  expect(ada.text('docs', '__proto__')).toBe(doc)
  for (const text of [doc, cell]) {
    text.splice(0, 0, 'new text')
    text.splice(0, 4, '')
  }
  await ada.sync()
  await bob.pull()
  expect([Object.entries(bob.view.docs), bob.text('rows', id, 1, 'some').value]).toEqual([
    [['__proto__', 'text']],
    'text',
  ])
  bob.edit((t) => (t.docs.delete('__proto__'), t.rows.delete(id)))
  await bob.sync()
  await ada.pull()
  expect([doc.value, doc.undo(), cell.undo(), ada.isEdited]).toEqual(['', false, false, false])
  expect(() => cell.splice(0, 0, 'x')).toThrow(`no element with the id ${id}`)
})

test('deleting more than the tombstones may hold keeps what undo needs', async () => {
  const { a, b, sync } = await twoTexts('mine')
  a.splice(0, 4, '')
  b.splice(4, 0, 'x'.repeat(4_100_000))
  await sync()
  b.splice(0, Infinity, 'theirs')
  await sync()
  a.undo()
  expect(a.value).toBe('minetheirs')
})

test('bad arguments are rejected and change nothing', async () => {
  const { ada, a } = await twoTexts('a🌊b')
  const splice = (at: number, length: number) => ({ at, length, text: 'x' })
  const calls: [() => unknown, string][] = [
    [() => ada.text('count'), 'the path ["count"] does not lead to a sharedText in key'],
    [() => ada.text('notes', 'more'), 'does not lead to a sharedText'],
    [() => ada.text(), 'does not lead to a sharedText'],
    [() => a.splice(5, 0, 'x'), 'position 5 is not between 0 and 4'],
    [() => a.splice(2, 0, 'x'), 'index 2 is inside a surrogate pair'],
    [() => a.splice(0, 0, '\ud83c'), 'lone surrogate'],
    [() => a.edit([splice(0, 3), splice(1, 0)]), 'the splice at 1 overlaps another one'],
    [() => a.edit('x' as never), 'must be an array'],
    [() => ada.edit(() => a.splice(0, 0, 'x')), 'cannot start inside another edit'],
    [() => a.positionAt(0.5), 'index 0.5 is not between 0 and 4'],
    [() => a.positionAt(0, 'left' as never), 'not to left'],
    [() => a.onChange(undefined as never), 'must be a function'],
    ...['', '7', '[1,[],[0,0,1]]', '[1,["w"],[0,0]]', null].map((each): [() => unknown, string] => [
      () => a.indexOf(each as string),
      'a string that positionAt has returned',
    ]),
  ]
  for (const [call, message] of calls) expect(call).toThrow(message)
  expect([a.value, ada.isEdited, a.canUndo]).toEqual(['a🌊b', false, false])
  a.close()
  expect(() => a.value).toThrow(expect.objectContaining({ code: 'CLOSED' }))
  expect(ada.text('notes').value).toBe('a🌊b')
})
