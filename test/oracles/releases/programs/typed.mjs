// Programs that write and read through typed views with drawn schemas. Each step has a key of its own. It writes an
// input, perhaps over a stored value, or it reads a stored value, edits it and writes it back.
import { isDeepStrictEqual } from 'node:util'
import { outcomeOf } from '../outcome.mjs'
import { buildSchema, drawCase, drawGenerated, drawInput, drawOptionalCase, FORMS, isRecord } from '../schemas.mjs'

export const since = '0.1.0'

const REWRITES = ['update', 'getPut', 'condPut', 'putIfVersion', 'txnIfVersion', 'txnIfValue']
/** These write back a value that no get has read. */
const FOLLOWERS = ['mirrorPut', 'watchPut', 'cachePut']

const jobOf = (d) => ({
  type: 'object',
  fields: { name: { type: 'string' }, made: drawGenerated(d) },
  unknownFields: 'strip',
})

export function draw(d) {
  const libraries = d.has('0.5.0') ? ['zod', 'zod', 'zod3', 'valibot'] : ['zod', 'zod3']
  const forms = ['declared', 'declared', 'function', ...(d.has('0.5.0') ? ['standard'] : [])]
  const kindsOf = (library) => (d.has('0.5.0') ? ['date', ...(library === 'zod' ? ['codec'] : [])] : [])
  const cases = [
    ...d.times(10, 10, () => drawCase(d, libraries, kindsOf)),
    ...d.times(6, 6, () => drawOptionalCase(d, libraries)),
  ].map((each) => ({ ...each, form: d.pick(forms) }))
  const writes = ['put', 'put', 'txn', ...(d.has('0.2.0') ? ['putMany'] : []), ...(d.has('0.5.0') ? ['register'] : [])]
  const stepsOf = ({ input, values = [], ...view }) => [
    ...values.map((value) => ({ ...view, action: d.pick(writes), input: value })),
    { ...view, action: d.pick(writes), input: d.chance(0.7) ? input : drawInput(d, view.schema, 0.1) },
    { ...view, action: 'replace', stored: input, input: d.chance(0.5) ? input : drawInput(d, view.schema) },
    ...d.some(REWRITES, 0.5).map((action) => ({ ...view, action, stored: input, edit: d.int(0, 5) })),
  ]
  const steps = cases.flatMap(stepsOf)
  // Releases before 0.7.0 had other rules, and did not probe their schemas.
  const isFrozen = d.has('0.7.0')
  for (const [index, { library, schema, form, input }] of (isFrozen ? cases : []).entries()) {
    const edit = d.int(0, 5)
    steps.push({ library, schema, form, action: d.pick(FOLLOWERS), stored: input, edit })
    if (index % 8 !== 7) continue
    const stored = d.times(200, 400, () => drawInput(d, schema))
    steps.push({ library, schema: { type: 'array', of: schema }, form, action: 'update', stored, edit })
    steps.push({ library, schema: jobOf(d), form, action: d.pick(writes), input: { name: 'a' }, generates: true })
  }
  for (const [index, { library, schema, form, input }] of (d.has('0.8.0') ? cases : []).entries()) {
    const view = { library, schema, form, exact: true }
    steps.push({ ...view, action: d.pick(writes), input })
    steps.push({ ...view, action: d.pick(REWRITES), stored: input, edit: d.int(0, 5) })
    const condition = { relation: d.pick(['value', 'valueNot']), hasElse: d.chance(0.5), edit: d.pick([0, 0, 1]) }
    steps.push({ ...view, exact: d.chance(0.5), action: 'keyedTxn', stored: input, ...condition })
    if (index % 8 !== 7) continue
    const job = { ...view, schema: jobOf(d), input: { name: 'a' }, generates: true }
    steps.push({ ...job, action: d.pick(['putMany', 'txn', 'register']) }, { ...job, exact: false, action: 'chain' })
  }
  return { replicas: 1, clients: ['app'], countsCalls: isFrozen, steps }
}

/** Changes one primitive inside a value, and keeps its type. The edit 0 changes nothing. */
function edited(value, edit) {
  if (edit === 0) return value
  if (typeof value === 'string')
    return value === 'open' ? 'closed' : ['closed', 'all'].includes(value) ? 'open' : `${value}e`
  if (typeof value === 'number') return value + edit
  if (typeof value === 'boolean') return !value
  if (!Array.isArray(value) && !isRecord(value)) return value
  const names = Object.keys(value)
  if (names.length === 0) return value
  const name = names[edit % names.length]
  return Object.assign(structuredClone(value), { [name]: edited(value[name], edit) })
}

/** `given` notes the value that the program passes to a write. */
const ACTIONS = {
  put: async ({ view, given }, { key, input }) => (await view.put(key, given(input))).value,
  putMany: async ({ view, given }, { key, input }) => void (await view.putMany([{ key, value: given(input) }])),
  register: async ({ view, given }, { key, input }) => void (await view.register(key, given(input))),
  txn: async ({ view, given }, { key, input }) => (await view.txn().put(key, given(input)).commit()).ok,
  update: async ({ view, given }, { key, edit }) =>
    (await view.update(key, (value) => given(edited(value, edit))))?.value,
  getPut: async ({ view, given }, { key, edit }) =>
    (await view.put(key, given(edited(await view.get(key), edit)))).value,
  async mirrorPut({ view, given }, { key, edit }) {
    const mirror = await view.mirror(key)
    mirror.close()
    return (await view.put(key, given(edited(mirror.get(key), edit)))).value
  },
  async watchPut({ db, view, given }, { key, edit }) {
    const { version } = await db.kv.getEntry(key)
    for await (const { type, value } of view.watch(key, { exact: true, from: version }))
      if (type === 'put') return (await view.put(key, given(edited(value, edit)))).value
  },
  async cachePut({ db, view, given }, { key, edit }) {
    const cache = db.cached({ of: view })
    const value = await cache.get(key)
    await cache.close()
    return (await view.put(key, given(edited(value, edit)))).value
  },
  async condPut({ view, given }, { key, edit }) {
    const value = await view.get(key)
    return (await view.condPut(key, value, given(edited(value, edit)))).ok
  },
  async putIfVersion({ view, given }, { key, edit }) {
    const { value, version } = await view.getEntry(key)
    return (await view.put(key, given(edited(value, edit)), { ifVersion: version })).ok
  },
  async replace({ view, given }, { key, input }) {
    const { version } = await view.getEntry(key)
    return (await view.put(key, given(input), { ifVersion: version })).ok
  },
  async txnIfVersion({ view, given }, { key, edit }) {
    const { value, version } = await view.getEntry(key)
    return (
      await view
        .txn()
        .check(key, version)
        .put(key, given(edited(value, edit)))
        .commit()
    ).ok
  },
  async txnIfValue({ view, given }, { key, edit }) {
    const value = await view.get(key)
    const next = given(edited(value, edit))
    return (await view.txn().if(key, { value }).put(key, next).commit()).ok
  },
  /** Commits a condition without an idempotency key, with one, and with that one again. */
  async keyedTxn({ view }, { key, relation, hasElse, edit }) {
    const value = edited(await view.get(key), edit)
    const commit = async (options) => {
      const txn = view
        .txn()
        .if(key, { [relation]: value })
        .delete(`${key} then`)
      return (
        await outcomeOf(async () => (await txn.else((t) => (hasElse ? t.delete(`${key} else`) : t)).commit(options)).ok)
      ).value
    }
    return [await commit({}), await commit({ idempotencyKey: key }), await commit({ idempotencyKey: key })]
  },
  /** Conditions that omit a generated default take effect in the order of the calls. */
  async chain({ view }, { key, input }) {
    const [b, c] = [{ name: 'b' }, { name: 'c' }]
    const calls = [
      view.put(key, input),
      view.condPut(key, input, b),
      view.txn().if(key, { value: b }).put(key, c).commit(),
    ]
    return (await Promise.all([...calls, view.put(key, input)])).map(({ ok }) => ok)
  },
}

export const CALLS = Object.keys(ACTIONS)

export async function start(run) {
  await run.start()
  const db = run.clients.get('app')
  const { kv } = db
  const warnings = []
  const onWarning = ({ message }) => warnings.push(message)
  process.on('warning', onWarning)
  run.cleanups.push(() => process.off('warning', onWarning))
  const act = async (step) => {
    const key = `key ${step.id}`
    const newView = () =>
      kv.typed(FORMS[step.form](buildSchema(step.library, step.schema)), step.exact ? { exact: true } : undefined)
    const view = newView()
    // A schema remembers its reads.
    const reader = FOLLOWERS.includes(step.action) ? newView() : view
    const read = async () => (await outcomeOf(() => reader.get(key))).value
    const note = {}
    if ('stored' in step) {
      await kv.put(key, JSON.stringify(step.stored))
      note.before = await read()
      run.observe(`step ${step.id}, read`, [key], { step: step.id, value: note.before })
      if (note.before.result === undefined) return
    }
    const given = (value) => ((note.given = structuredClone(value)), structuredClone(value))
    const write = await outcomeOf(() => ACTIONS[step.action]({ db, view, given }, { ...step, key }))
    const stored = await kv.get(key)
    const value = { write: write.value, read: await read(), stored: stored && JSON.parse(stored) }
    if (step.generates) {
      await new Promise((resolve) => setTimeout(resolve, 5))
      // Each release generates other values.
      value.read = { isStable: isDeepStrictEqual(value.read, await read()) }
      value.stored = Object.keys(value.stored ?? {})
    }
    if (reader !== view) {
      await kv.put(key, JSON.stringify(step.stored))
      const afterGet = await outcomeOf(() => ACTIONS.getPut({ view: newView(), given }, { ...step, key }))
      note.afterGet = afterGet.value
    }
    run.observe(`step ${step.id}`, [key], { step: step.id, value, note: { ...note, message: write.note, warnings } })
  }
  return { act: (step) => run.countCalls(step, [`key ${step.id}`], () => act(step)) }
}
