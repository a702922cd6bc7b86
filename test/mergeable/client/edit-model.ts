// A model that tracks every edit through a random run of several copies, and checks the rule: after a
// sync, each edit is in the store, or still in the copy, or named in the outcome.
//
// Each edit writes a unique token. The model only searches views, stored texts and outcomes for tokens,
// so it shares no logic with the merges. In a run with migrations, the document has two texts and a set of rows, which
// each version of the application keeps in other containers.
import {
  type Copy,
  counter,
  type DraftOf,
  latest,
  list,
  listOf,
  map,
  type MergeType,
  parseType,
  record,
  set,
  sharedText,
  type SyncOutcome,
  text,
} from '@coppice/mergeable'
import { Device } from '../support/device.ts'
import { DirectStore } from '../support/direct-store.ts'
import { RowModel } from './model-rows.ts'
import { drawVersions } from './model-versions.ts'
import { seeded } from '../../kit/random.mjs'

const KEY = 'document'
const ITEM = { title: latest(), marks: set() }
const FIELDS = {
  title: latest(),
  items: map(record(ITEM)),
  cards: listOf(record(ITEM)),
  total: counter(),
  counted: set(),
  line: list(),
  notes: text(),
}
const OLD = record(FIELDS)
/** The next version of the application has more fields at three levels, in another order. */
const STORY = sharedText()
const NEW = record({
  extra: set(),
  story: STORY,
  ...FIELDS,
  items: map(record({ more: set(), ...ITEM })),
  cards: listOf(record({ ...ITEM, more: set() })),
})
type Draft = DraftOf<typeof OLD> | DraftOf<typeof NEW>

const tokensIn = (value: unknown): Set<string> =>
  new Set((typeof value === 'string' ? value : (JSON.stringify(value) ?? '')).match(/tk\d+x/g))

/** The tokens of the dropped writes that an outcome lists, and those of the removals that it lists as undone. */
function listedIn(outcome: SyncOutcome | undefined): { writes: Set<string>; removals: Set<string> } {
  const all = (outcome?.superseded ?? []).map(({ base, ...each }) => ({ base, each }))
  const listed = (isRemoval: boolean) =>
    all.filter(({ each }) => Object.hasOwn(Object(each.mine), 'removed') === isRemoval).map(({ each }) => each)
  const replaced = all.flatMap(({ base, each }) => [...tokensIn(base)].filter((token) => !tokensIn(each).has(token)))
  return { writes: tokensIn(listed(false)), removals: tokensIn([listed(true), replaced]) }
}

interface User {
  readonly name: string
  readonly device: Device
  isUpgraded: boolean
  /** The type version, which is always 1 in a run without migrations. */
  typeVersion: number
  /** The rows and marks that this copy has removed since its last merged sync. */
  readonly removedRows: Set<string>
  copy: Copy<unknown, Draft>
  /** The tokens that this copy must account for. */
  readonly owed: Set<string>
  /** The tokens that this copy has written, and not yet seen merged. */
  readonly written: Set<string>
  /** The tokens that are owed only because a restore has removed them from the store. */
  readonly rescued: Set<string>
  /** The tokens that a pull or `resolve` has dropped. A sync must list them, unless their edit is undone. */
  readonly dropped: Set<string>
  /** The tokens that this copy has removed together with a key or an element. */
  readonly removed: Set<string>
  /** The removed tokens that `resolve` has brought back after a restore. A sync must list them. */
  readonly returned: Set<string>
  /** The tokens that the last outcome has named in conflicts, and that `resolve` may therefore drop. */
  inConflict: Set<string>
  canResolve: boolean
  isDeleted?: boolean
  /** Whether the last outcome was `typeMismatch`. */
  isOutdated?: boolean
  /** Whether the last outcome was `restored`. */
  isRestored?: boolean
  /** Whether the store has been restored since the last outcome. */
  isOutcomeOutdated?: boolean
}

/** Counts the situations of a run, so that a test can show that the runs reach them. */
export type Coverage = Record<string, number>

interface RunOptions {
  readonly coverage?: Coverage
  /** Whether the application has several type versions. */
  readonly migrates?: boolean
}

export async function runEditModel(seed: number, { coverage = {}, migrates = false }: RunOptions = {}): Promise<void> {
  const random = seeded(seed)
  const below = (n: number) => Math.floor(random() * n)
  const trace: string[] = []
  const count = (what: string) => (coverage[what] = (coverage[what] ?? 0) + 1)
  const check = (holds: boolean, what: string) => {
    if (!holds) throw new Error(`seed ${seed}: ${what}\n${trace.join('\n')}\nstore: ${store.text(KEY)}`)
  }
  // One run in five starts on the previous version of the state machine, and is upgraded on the way.
  let isLegacy = seed % 5 === 0
  const store = new DirectStore(isLegacy ? 'vkv/6' : undefined)
  /** The tokens that the store has had in its present history. Later edits can have replaced them. */
  let stored = new Set<string>()
  /** The tokens that a restore had removed before the key was deleted, in the store's present history. */
  let deletedWithKey = new Set<string>()
  const versions = migrates ? drawVersions(random) : []
  const rows = new RowModel(versions, check)
  trace.push(`versions: ${versions.map(({ name, field }) => `${name} in ${field}`).join(', ')}`)
  /** The JSON of all superseded edits that syncs have returned. */
  let named = ''
  let storedType: MergeType | undefined
  let checkedText: string | undefined
  store.onApplied = () => tokensIn(store.text(KEY)).forEach((token) => stored.add(token))
  const troubled = () => (random() < 0.06 ? 'lost' : random() < 0.08 ? 'answerLost' : undefined)
  store.fault = troubled
  const reliably = async <T>(work: () => Promise<T>) => {
    const { fault } = store
    store.fault = () => undefined
    const result = await work()
    store.fault = fault
    return result
  }
  let restore: (() => void) | undefined
  let isCountExact = true
  let tokens = 0
  // Ids break ties, so each run draws its own, and a seed gives the same run alone as in a series.
  let ids = 0
  const nextId = () => `r${++ids}`
  /** Each run prefers three kinds of edits, so that they meet each other often. */
  const favourites = [below(1_000), below(1_000), below(1_000)]

  async function open(device: Device, isUpgraded: boolean, typeVersion: number, steps?: number) {
    const workspace = await device.open({}, steps)
    const version = versions[typeVersion - 1]
    if (version === undefined) return workspace.open(KEY, (isUpgraded ? NEW : OLD) as typeof OLD)
    const type = record({ ...(isUpgraded && { story: STORY }), notes: FIELDS.notes, [version.field]: version.type })
    return workspace.open(KEY, type as unknown as typeof OLD, {
      typeVersion,
      migrate: (old, draft, from) => version.add(draft, versions[from.typeVersion - 1]!.rows(old)),
    })
  }
  const users: User[] = []
  for (const name of ['ada', 'bob', 'cem']) {
    const device = new Device(store, nextId)
    const isUpgraded = !isLegacy && random() < 0.3
    const sets = {
      owed: new Set<string>(),
      written: new Set<string>(),
      rescued: new Set<string>(),
      dropped: new Set<string>(),
      removed: new Set<string>(),
      returned: new Set<string>(),
    }
    users.push({
      name,
      device,
      isUpgraded,
      typeVersion: 1,
      removedRows: new Set(),
      copy: await open(device, isUpgraded, 1),
      ...sets,
      inConflict: new Set(),
      canResolve: false,
    })
  }

  async function restart(user: User, steps?: number) {
    user.isUpgraded ||= !isLegacy && random() < 0.4
    trace.push(`${user.name} restarts as version ${user.typeVersion}${user.isUpgraded ? ', upgraded' : ''}`)
    user.copy = await open(user.device, user.isUpgraded, user.typeVersion, steps)
    user.canResolve = user.isOutdated = false
  }

  async function migrate(user: User, to: number) {
    await attempt(user, user.copy.saved())
    if (user.copy.isEdited) count('migration of unsent edits')
    if (to > user.typeVersion + 1) count('skipped version')
    count(`${versions[user.typeVersion - 1]!.name} to ${versions[to - 1]!.name}`)
    user.typeVersion = to
    await restart(user)
  }

  async function checkRows() {
    if (!migrates || checkedText === (checkedText = store.text(KEY))) return
    const found = await reliably(() => store.kv.getMergeable(KEY))
    if (found === undefined) return
    const version = versions[found.typeVersion - 1]!
    if (storedType?.name !== found.type) storedType = parseType(found.type)
    const view = storedType.view(storedType.fromJson(JSON.parse(found.value)))
    rows.checkStore(version.rows(view), isNamed)
  }

  /** Whether a sync has listed a token as superseded, or a copy has saved it for its next sync to list. */
  function isNamed(token: string): boolean {
    const pending = users.map(({ device }) => {
      const { superseded, links = [] } = JSON.parse(device.disk.get(`copy/${KEY}`) ?? '{}')
      return [superseded, links.map((link: SyncOutcome) => link.superseded)]
    })
    return tokensIn([named, pending]).has(token)
  }

  /** Returns undefined if the process has crashed or the network has failed. */
  async function attempt<T>(user: User, work: Promise<T>): Promise<{ result: T } | undefined> {
    const finished = work.then(
      (result) => ({ result }),
      (error: { code?: string }) => {
        check(error.code === 'UNAVAILABLE', `${(error as Error).stack}`)
        return undefined
      },
    )
    const first = await Promise.race([finished, user.device.life.ended.then(() => 'crashed' as const)])
    if (first !== 'crashed') return first
    count('crash')
    await restart(user)
    return undefined
  }

  /** Runs a local change, and returns the tokens that it has removed from the view and added to it. */
  async function locally(user: User, change: () => void) {
    if ((await attempt(user, user.copy.saved())) === undefined) return undefined
    const before = tokensIn(user.copy.view)
    change()
    const after = tokensIn(user.copy.view)
    if ((await attempt(user, user.copy.saved())) === undefined) return undefined
    return { gone: [...before].filter((t) => !after.has(t)), come: [...after].filter((t) => !before.has(t)) }
  }

  function changeNotes({ notes }: Draft, token: string) {
    notes.set((notes.value || 'a and b and c').split(' and ').with(below(3), token).join(' and '))
  }

  function changeStory(draft: Draft, token: string) {
    if (!('story' in draft)) return
    const starts = [0, ...[...draft.story.value.matchAll(/ /g)].map(({ index }) => index + 1)]
    draft.story.splice(starts[below(starts.length)]!, 0, `${token} `)
  }

  function changeRandomly(draft: Draft, token: string) {
    const key = `k${below(3)}`
    const card = draft.cards.ids[below(draft.cards.ids.length)]
    const item = () => (card !== undefined && random() < 0.4 ? draft.cards.at(card) : draft.items.at(key))
    const changes = [
      () => draft.title.set(token),
      () => item().title.set(token),
      () => item().marks.add(token),
      () => draft.cards.insert((each) => each.marks.add(token)),
      () => (card !== undefined && random() < 0.5 ? draft.cards.delete(card) : draft.items.delete(key)),
      () => (draft.counted.add(token), draft.total.add(1)),
      () => draft.line.insert(token, below(draft.line.values.length + 1)),
      () => draft.line.values.length > 1 && draft.line.move(draft.line.values[0]!, below(draft.line.values.length)),
      () => changeNotes(draft, token),
      () => changeStory(draft, token),
      () =>
        'extra' in draft &&
        (random() < 0.5 ? draft.extra : (item() as unknown as { more: typeof draft.extra }).more).add(token),
    ]
    changes[random() < 0.6 ? favourites[below(3)]! % changes.length : below(changes.length)]!()
  }

  async function edit(user: User) {
    const token = `tk${++tokens}x`
    let removedRow: unknown
    const change = (draft: Draft) => {
      if (!migrates) return changeRandomly(draft, token)
      if (random() < 0.2) return (random() < 0.7 ? changeNotes : changeStory)(draft, token)
      removedRow = rows.edit(user.name, versions[user.typeVersion - 1]!, user.copy.view, draft, token, random)
    }
    const done = await locally(user, () => user.copy.edit(change))
    for (const each of done?.gone ?? []) if (each === removedRow) user.removedRows.add(each)
    trace.push(`${user.name} edits ${token}: ${JSON.stringify(done)}`)
    for (const each of done?.gone ?? []) user.owed.delete(each)
    if (done?.come.length === 0) for (const each of done.gone) user.removed.add(each)
    if (done?.come.includes(token)) for (const each of [user.owed, user.written]) each.add(token)
  }

  async function undo(user: User) {
    let isUndone = false
    // A sync pulls before it sends migrated edits. If it then fails, no outcome has listed what the pull has dropped.
    if (migrates) for (const each of user.owed) if (isNamed(each)) user.dropped.add(each)
    const done = await locally(user, () => (isUndone = user.copy.undo()))
    trace.push(`${user.name} undoes: ${isUndone} ${JSON.stringify(done)}`)
    if (isUndone) user.removedRows.clear()
    if (done === undefined || !isUndone) return
    count('undo')
    user.canResolve &&= user.copy.isEdited || user.copy.isRestored
    for (const each of done.gone) check(user.written.has(each), `undo has removed ${each}, which is not an unsent edit`)
    for (const each of [...done.gone, ...user.dropped]) user.owed.delete(each)
    for (const each of done.come) user.removed.delete(each)
    for (const each of done.come) if (user.written.has(each)) user.owed.add(each)
  }

  async function resolve(user: User) {
    const { inConflict, isRestored } = user
    // Creating a deleted key again is an edit that writes all of its content.
    if (user.isDeleted) for (const each of tokensIn(user.copy.view)) user.written.add(each)
    const done = await locally(user, () => user.copy.resolve())
    trace.push(`${user.name} resolves: ${JSON.stringify(done)}`)
    user.canResolve = false
    if (done !== undefined) count('resolve')
    for (const each of done?.come ?? []) {
      if (!user.removed.delete(each) || !isRestored) continue
      count('returned')
      user.returned.add(each)
    }
    for (const each of done?.gone ?? []) {
      // `resolve` applies the value of the last outcome, in which another copy may have removed a rescued token.
      const wasRemoved = user.isOutcomeOutdated === true && user.rescued.has(each)
      if (inConflict.has(each) || wasRemoved) user.owed.delete(each)
      else user.dropped.add(each)
    }
  }

  /** For a text, only the conflicting regions count as named. */
  function noteConflicts(user: User, outcome: SyncOutcome) {
    const conflicts = outcome.conflict ?? outcome.restored?.conflicts ?? []
    user.inConflict = tokensIn(conflicts.map(({ regions, mine }) => regions?.map((region) => region.mine) ?? mine))
    user.isOutcomeOutdated = false
    user.isOutdated = outcome.typeMismatch !== undefined
    user.isDeleted = outcome.deleted === true
    user.isRestored = outcome.restored !== undefined
    user.canResolve =
      outcome.conflict !== undefined ||
      outcome.restored !== undefined ||
      (outcome.deleted === true && user.copy.isEdited)
  }

  async function pull(user: User) {
    user.canResolve = false
    const outcome = (await attempt(user, user.copy.pull()))?.result
    trace.push(`${user.name} pulls: ${JSON.stringify(outcome)}`)
    for (const each of listedIn(outcome).writes) user.dropped.add(each)
    if (outcome !== undefined) noteConflicts(user, outcome)
    await checkRows()
  }

  async function sync(user: User) {
    user.canResolve = false
    const outcome = (await attempt(user, user.copy.sync()))?.result
    trace.push(`${user.name} syncs: ${JSON.stringify(outcome)}`)
    named += JSON.stringify(outcome?.superseded ?? '')
    await checkRows()
    if (outcome === undefined) return undefined
    Object.keys(outcome).forEach(count)
    if (outcome.superseded?.some(({ reason }) => reason === 'migrated')) count('named after a migration')
    if (outcome.restored !== undefined && user.typeVersion > 1) count('restored after a migration')
    noteConflicts(user, outcome)
    const listed = listedIn(outcome)
    for (const each of listed.writes) user.owed.delete(each)
    for (const each of listed.removals) user.returned.delete(each)
    const isMerged = 'merged' in outcome
    // Until a sync has merged, the dropped edits that it will list are still in the copy's record.
    const kept = tokensIn([user.copy.view, isMerged ? [] : [...user.device.disk.values()]])
    if (isMerged) {
      check(!user.copy.isEdited, 'a merged copy still has edits')
      const silent = [...user.returned].filter((each) => kept.has(each))
      check(silent.length === 0, `the removal of ${silent} by ${user.name} was undone silently`)
      rows.checkMerged(user.removedRows, outcome.superseded ?? [], isNamed)
      user.removedRows.clear()
      user.returned.clear()
      user.written.clear()
      user.dropped.clear()
    }
    for (const each of user.owed) {
      const isKept = kept.has(each) && !isMerged
      check(stored.has(each) || isKept, `${each} of ${user.name} was lost silently`)
      if (stored.has(each)) user.owed.delete(each)
    }
    return outcome
  }

  async function disturb() {
    const dice = random()
    if (isLegacy) {
      store.driven.machine.use('vkv/7')
      isLegacy = false
      trace.push('the store is upgraded')
    } else if (dice < 0.15) {
      await reliably(() => store.kv.delete(KEY))
      // Deleting the key also deletes whatever a restore had removed from it.
      for (const user of users) for (const each of user.rescued) if (user.owed.delete(each)) deletedWithKey.add(each)
      isCountExact = false
      rows.keyDeleted()
      trace.push('the key is deleted')
    } else if (dice < 0.35) {
      // Other traffic makes the store drop old versions.
      store.driven.index += 10_000
      await reliably(() =>
        store.kv.merge([{ key: 'other', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }]),
      )
      trace.push('time passes')
    } else if (restore === undefined || dice < 0.5) {
      const [back, then, deletedThen] = [store.backup(), new Set(stored), new Set(deletedWithKey)]
      // A key that is missing has no history, so a restore to such a state is recognised by the cluster id.
      const keepsId = store.text(KEY) !== undefined && random() < 0.5
      restore = () => {
        back(keepsId ? undefined : `restored ${trace.length}`)
        stored = new Set(then)
        deletedWithKey = new Set(deletedThen)
        trace.push(`the store is restored${keepsId ? ' under the same id' : ''}`)
      }
      trace.push('a backup is made')
    } else {
      for (const user of users) await attempt(user, user.copy.saved())
      // An edit that has reached the store stays owed only if its copy still has it, as checked below.
      for (const user of users) for (const each of stored) user.owed.delete(each)
      restore()
      isCountExact = false
      rows.reset()
      for (const user of users) {
        user.isOutcomeOutdated = true
        const accounted = [stored, deletedWithKey, user.owed]
        const lost = [...tokensIn(user.copy.view)].filter((each) => !accounted.some((all) => all.has(each)))
        for (const each of lost) for (const all of [user.owed, user.rescued]) all.add(each)
      }
    }
  }

  for (let step = 0; step < (migrates ? 40 : 60); step++) {
    const user = users[below(users.length)]!
    const dice = random()
    if (user.canResolve && random() < 0.6) await resolve(user)
    else if (user.typeVersion < versions.length && !isLegacy && random() < (user.isOutdated ? 0.4 : step / 130))
      await migrate(user, user.typeVersion + 1 + below(versions.length - user.typeVersion))
    else if (dice < 0.45) await edit(user)
    else if (dice < 0.7) await sync(user)
    else if (dice < 0.79) await pull(user)
    else if (dice < 0.85) await undo(user)
    else if (dice < 0.92) {
      if ((await attempt(user, user.copy.saved())) !== undefined)
        await restart(user, random() < 0.5 ? below(15) : undefined)
    } else await disturb()
  }

  store.fault = () => undefined
  if (migrates && isLegacy) await disturb()
  for (const user of users) {
    if (user.typeVersion < versions.length) await migrate(user, versions.length)
    for (let round = 0; ; round++) {
      check(round < 8, `${user.name} never merges`)
      const outcome = await sync(user)
      if (
        outcome !== undefined &&
        !user.copy.isEdited &&
        !user.copy.isRestored &&
        ('merged' in outcome || outcome.deleted)
      )
        break
      if (user.canResolve) await resolve(user)
    }
  }
  for (const user of users) {
    while ((await sync(user)) === undefined);
    check(user.owed.size === 0, `${[...user.owed]} of ${user.name} never reached the store`)
    const fresh = await open(new Device(store, nextId), user.isUpgraded, user.typeVersion)
    await fresh.pull()
    check(JSON.stringify(fresh.view) === JSON.stringify(user.copy.view), `${user.name} has not converged`)
    if (isCountExact && !migrates)
      check(fresh.view.total === fresh.view.counted.length, 'an increment was lost or repeated')
  }
}
