// A merge into a long shared text reads only the chunks that change. The oracle is release 0.3.0, which parses whole
// texts: its logs must replay to the same replies and states.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as present from '@coppice/mergeable'
import { counter, edit, map, type MergeType, record, sharedText, type TextRun, withEffort } from '@coppice/mergeable'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import type { KvMachine } from '@coppice/vkv/core'
import { afterAll, expect, test } from 'vitest'
import { applyPatch, diff } from '../../../packages/mergeable/src/structure/patch.ts'
import { mergeSegments, STEPS_PER_SEGMENT } from '../../../packages/mergeable/src/text/runs.ts'
import { rounds } from '../../kit/index.mjs'
import { unpackPackages } from '../../released/archive.mjs'
import { Device } from '../support/device.ts'
import { DirectStore } from '../support/direct-store.ts'
import { stamps } from '../support/random-edits.ts'
import { seeded } from '../../kit/random.mjs'

const project = mkdtempSync(join(tmpdir(), 'coppice-texts-'))
afterAll(() => rmSync(project, { recursive: true, force: true }))
const installed = unpackPackages(project, '0.3.0')
const load = (name: string) => import(pathToFileURL(join(installed, '@coppice', name, 'dist/core.js')).href)
const released: typeof present = await load('mergeable')
const ReleasedMachine: typeof KvMachine = (await load('vkv')).KvMachine

type Runs = readonly TextRun[]
const TEXT = sharedText()
const PIECES = ['a', 'word ', 'the quick brown fox ', '"],["', '\\', '\n', 'ü', '語', '🌊', '🌋', '\u0001', '0']

/** A store whose every operation is also applied by a member of release 0.3.0, which must agree. */
function mixedGroup(): DirectStore {
  const store = new DirectStore('vkv/7')
  const other = new ReleasedMachine(nodeBytes, [], 0)
  other.use('vkv/7')
  const { driven } = store
  const force = driven.force.bind(driven)
  driven.force = (operation) => {
    const reply = force(operation)
    const out = new Writer()
    other.apply(driven.index, driven.now, operation, 0, operation.length, out, { change: () => undefined })
    expect(Buffer.from(reply).toString()).toBe(Buffer.from(out.take()).toString())
    expect(driven.machine.hash()).toBe(other.hash())
    return reply
  }
  return store
}

function generator(seed: number) {
  const random = seeded(seed)
  const below = (n: number) => Math.floor(random() * n)
  const words = (n: number) => Array.from({ length: n }, () => PIECES[below(PIECES.length)]).join('')
  const writers = [stamps(), stamps(), { by: '', fresh: () => '"ü"' }]
  const typed = (runs: Runs, edits: number): Runs =>
    edit(TEXT, runs, writers[below(3)]!, (t) => {
      for (let i = 0; i < edits; i++) {
        const { length } = t.value
        const at = [0, length][below(12)] ?? below(length + 1)
        if (below(25) === 0) t.splice(at, 0, below(2) === 0 ? words(200) : words(1).repeat(400))
        else t.splice(at, below(30) === 0 ? below(1_500) : below(3), words(below(3)))
      }
    })
  /** Changes runs in ways that no editor does: it moves, repeats and renumbers them. */
  const forged = (runs: Runs): Runs => {
    const all = [...runs]
    const [i, j] = [below(all.length), below(all.length)]
    const [writer, offset, text] = all[i]!
    const kind = below(6)
    if (kind === 0) all.splice(j, 0, ...all.splice(i, 1 + below(60)))
    else if (kind === 1) all.splice(j, 0, ...all.slice(i, i + 1 + below(60)))
    else if (kind === 2) all[i] = [writer, offset, 'z'.repeat(text.length)]
    else if (kind === 3) all[i] = [writer, offset + 1, text]
    else if (kind === 4) all[i] = [writer, 2 ** 52 - 2, text]
    else all.splice(j, 0, ['recovered', 0, 'twice'])
    return TEXT.fromJson(all)
  }
  const start = typed(
    edit(TEXT, [], stamps(), (t) => t.set(words(6_000))),
    150,
  )
  // The writers of 0.3.0 have long ids, which take the delta encoder down other paths.
  const first = seed % 3 === 0 ? TEXT.fromJson(start.map(([id, ...rest]) => [id.padStart(18, '0'), ...rest])) : start
  return { below, typed, forged, first }
}

const seeds = Array.from({ length: rounds(4, 200) }, (_, i) => i + 1)

test.for(seeds)('a merge of long texts has the result and the effort of a merge of whole texts, seed %i', (seed) => {
  const { below, typed, forged, first } = generator(seed)
  const outcome = (merge: () => Runs) => {
    try {
      return JSON.stringify(merge())
    } catch (error) {
      return (error as Error).message
    }
  }
  const side = (from: Runs): Runs => {
    const next = typed(from, 1 + below(4))
    return below(4) > 0 ? next : viaPatch(from, forged(next))
  }
  let base = first
  for (let round = 0; round < 40; round++) {
    const three = [base, side(base), side(base)] as const
    const whole = three.map((runs) => [...runs]) as [TextRun[], TextRun[], TextRun[]]
    if (TEXT.equals(base, three[1]) || TEXT.equals(base, three[2])) continue
    const expected = outcome(() => released.sharedText().merge(...whole))
    const steps = mergeSegments(...whole).segments * STEPS_PER_SEGMENT
    expect(outcome(() => withEffort(steps, () => TEXT.merge(...three))) === expected, `round ${round}`).toBe(true)
    expect(() => withEffort(steps - 1, () => TEXT.merge(...three))).toThrow('take too long')
    base = typed(round % 4 === 0 || !expected.startsWith('[') ? first : TEXT.merge(...three), 1)
  }
})

/** Returns `to` as it results from a patch of `from`, so that the two share their unchanged chunks. */
function viaPatch(from: Runs, to: Runs): Runs {
  const patched = applyPatch(TEXT, from, diff(TEXT, from, to)) as Runs
  expect(JSON.stringify(patched) === JSON.stringify(to)).toBe(true)
  return patched
}

test.for(seeds)('members of 0.3.0 and of this release agree on valid and forged patches, seed %i', async (seed) => {
  const { below, typed, forged, first } = generator(seed)
  const isBare = seed % 2 === 0
  const type: MergeType = isBare ? TEXT : record({ a: TEXT, docs: map(TEXT), n: counter() })
  const store = mixedGroup()
  const merge = async (version: number, incoming: { value: string } | { patch: string }) =>
    (await store.kv.merge([{ key: 'key', type: type.name, lca: { version }, incoming }]))[0]!
  const json = isBare ? first : { a: first, docs: { x: first }, n: 0 }
  await merge(0, { value: JSON.stringify(json) })
  const versions = [{ version: 1, value: type.fromJson(json) }]
  const changed = (runs: Runs): Runs => (seed % 4 < 2 && below(25) === 0 ? forged(runs) : typed(runs, 1 + below(3)))
  let concurrent = 0
  for (let round = 0; round < 60; round++) {
    const base = versions.at(-1 - below(Math.min(versions.length, 4)))!
    const next = type.toJson(base.value) as { a: Runs; docs: Record<string, Runs>; n: number }
    const key = ['x', 'x', 'w', 'y'][below(4)]!
    const dice = isBare ? -1 : below(12)
    if (dice === 0) delete next.docs[key]
    else if (dice === 1) next.n++
    else if (dice > 6) next.a = changed(next.a)
    else if (dice > 0) next.docs[key] = changed(next.docs[key] ?? first)
    const patch = diff(type, base.value, type.fromJson(isBare ? changed(base.value as Runs) : next))
    // A patch with one wrong digit copies another range, which is sometimes still a valid text.
    const digits = [...patch.matchAll(/\d(?=[,\]])/g)]
    const { index = 0 } = digits[below(digits.length)] ?? {}
    const damaged = below(5) === 0 ? `${patch.slice(0, index)}${below(10)}${patch.slice(index + 1)}` : patch
    const answer = await merge(base.version, { patch: damaged })
    // A large change makes the store drop the earlier versions.
    if ('needLca' in answer) versions.splice(0, versions.length - 1)
    if (!('ok' in answer) || answer.version === versions.at(-1)!.version) continue
    if (base !== versions.at(-1)) concurrent++
    versions.push({ version: answer.version, value: type.fromJson(JSON.parse(store.text('key')!)) })
  }
  expect(concurrent).toBeGreaterThan(3)
})

test('a client of 0.3.0 types with a present one, and its copy opens with its unsent edits', async () => {
  const store = mixedGroup()
  const device = new Device(store)
  const workspace = await released.Workspace.open(store, device.ports())
  const old = await workspace.open('key', released.record({ notes: released.sharedText() }))
  const type = record({ notes: sharedText() })
  const copy = await (await new Device(store).open()).open('key', type)
  const line = 'A line of a long text.\n'
  old.edit((t) => t.notes.set(line.repeat(1_000)))
  await old.sync()
  await copy.pull()
  const text = copy.text('notes')
  for (let i = 0; i < 10; i++) {
    old.edit((t) => t.notes.splice(i, 0, 'o'))
    text.splice(text.length - line.length, 1, '')
    text.undo()
    text.splice(text.length, 0, '.')
    text.undo()
    text.splice(text.length - line.length, 0, 'n')
    for (const each of [old, copy, old]) await each.sync()
  }
  const expected = `${'o'.repeat(10)}${line.repeat(999)}${'n'.repeat(10)}${line}`
  expect([old.view.notes === expected, text.value === expected]).toEqual([true, true])

  old.edit((t) => t.notes.splice(5, 0, 'unsent'))
  await workspace.close()
  const reopened = await (await device.open()).open('key', type)
  await reopened.sync()
  await copy.pull()
  expect(text.value === `ooooounsent${expected.slice(5)}`).toBe(true)
})

test('the value of a long text is an array of runs, as in 0.3.0', () => {
  const own = { by: '', fresh: () => 'w' }
  const value = edit(TEXT, [], own, (t) => {
    t.set('a'.repeat(5_000))
    t.splice(2_500, 0, 'b')
  })
  const writer = 'w'
  const runs = [
    [writer, 0, 'a'.repeat(2_500)],
    [writer, 5_000, 'b'],
    [writer, 2_500, 'a'.repeat(2_500)],
  ]
  expect([Array.isArray(value), value.length, Object.keys(value)]).toEqual([true, 3, ['0', '1', '2']])
  expect([value, [...value], JSON.parse(JSON.stringify(value))]).toEqual([runs, runs, runs])
  expect(structuredClone(TEXT.toJson(value))).toEqual(runs)
})

test.for([
  ['pasted', 0],
  ['lightly edited', 400],
  ['much edited', 40],
] as const)(
  'a keystroke in a %s text of 100,000 characters is as much work as in one of 1,000',
  async ([, spacing]) => {
    const work = async (length: number) => {
      const { below } = generator(1)
      const type = record({ notes: sharedText(), words: counter() })
      const store = new DirectStore()
      const open = async (name: string) => {
        // The length of a writer's id affects the deltas, so the ids come from names as long as real ones.
        let ids = 0
        const ports = { ...new Device(store).ports(), randomId: () => `${ids++}`.padStart(16, name) }
        return (await present.Workspace.open(store, ports)).open('key', type)
      }
      const [ada, bob] = [await open('ada'), await open('bob')]
      ada.edit((t) => {
        t.notes.set(Array.from({ length }, () => 'etaoin shrdlu '[below(14)]).join(''))
        for (let at = spacing; spacing > 0 && at < length; at += spacing) t.notes.splice(at, 1, 'X')
      })
      for (const copy of [ada, bob]) await copy.sync()
      // Both type at the same time, so that the second sync of each round is a three-way merge.
      const round = async (i: number) => {
        for (const [n, copy] of [ada, bob].entries())
          copy.edit((t) =>
            t.notes.splice(Math.floor((length * (1 + n)) / 3) + 7 * i, i % 5 === 4 ? 1 : 0, i % 5 === 4 ? '' : 'k'),
          )
        for (const copy of [ada, bob, ada]) expect(Object.keys(await copy.sync())).toEqual(['merged'])
      }
      for (let i = 0; i < 3; i++) await round(i)
      const counted = countWork(store)
      const bytes = store.bytes
      for (let i = 3; i < 23; i++) await round(i)
      expect(ada.view.notes === bob.view.notes).toBe(true)
      return { ...counted(), bytes: store.bytes - bytes }
    }
    const [short, long] = [await work(1_000), await work(100_000)]
    for (const name of ['chars', 'bytes'] as const) expect(long[name], name).toBeLessThan(1.5 * short[name])
  },
)

/** Counts the characters that the state machine decodes, parses, encodes or checksums while it applies operations. */
function countWork({ driven }: DirectStore): () => { chars: number } {
  let [chars, isApplying] = [0, false]
  const force = driven.force.bind(driven)
  driven.force = (operation) => {
    isApplying = true
    const reply = force(operation)
    isApplying = false
    return reply
  }
  const spy = <T extends object>(owner: T, name: keyof T, size: (args: never[], result: never) => number): void => {
    const original = owner[name] as (...args: never[]) => never
    owner[name] = ((...args: never[]) => {
      const result = original.apply(owner, args)
      if (isApplying) chars += size(args, result)
      return result
    }) as never
    restores.push(() => (owner[name] = original as never))
  }
  const restores: (() => unknown)[] = []
  spy(JSON, 'parse', ([text]: string[]) => text!.length)
  spy(JSON, 'stringify', (_, text: string) => text.length)
  spy(nodeBytes, 'writeUtf8', ([, text]: string[]) => text!.length)
  for (const name of ['utf8', 'crc32'] as const) spy(nodeBytes, name, ([, start, end]: number[]) => end! - start!)
  return () => {
    restores.forEach((restore) => restore())
    return { chars }
  }
}
