// The differences between releases that are not faults of the newer one. Every other difference must be fixed.
//
// `isIn` tells which releases have the old behaviour. An entry applies only if the older side has it, and the newer one
// does not. `matches` must check both results, so that it cannot excuse another fault in the same kind of step.
// `isRare` marks an entry that the few programs of CI do not meet.
import { isDeepStrictEqual } from 'node:util'
import { isOlder } from './draw.mjs'
import { RECOVERY_MS } from './faults.mjs'
import { INSTANT } from './programs/inputs.mjs'
import { fallsBack, isRecord, parseOnce, schemaText } from './schemas.mjs'

const only = (release) => (version) => version === release
const upTo = (release) => (version) => !isOlder(release, version)

/** Whether a machine received what one parse of the caller's input with the servers' schema yields. */
function isParsedOnce({ library, schema, input }, { value }) {
  const parsed = parseOnce(library, schema, input)
  return parsed !== undefined && isDeepStrictEqual(value, { result: { input: parsed.value } })
}

const isRefused = ({ value }) => value.write?.error === 'INVALID_VALUE'
const isAccepted = ({ value: { write = {} } }) => 'result' in write && write.result !== false

/** Whether a value reads back as it was given, except for nulls and empty texts, which have no content. */
const keepsContent = (given, read) =>
  isRecord(given) || Array.isArray(given)
    ? Object.keys(given).every((name) => keepsContent(given[name], read?.[name]))
    : given === null || given === '' || isDeepStrictEqual(given, read)

/** Whether a typed write reads back with its content, or as a parse of that in which no fallback has replaced content. */
function readsBack({ library, schema }, { value: { read }, note: { given } }) {
  const parsed =
    (keepsContent(given, read.result) || !fallsBack(library, schema, given)) && parseOnce(library, schema, given)
  return [{ value: given }, parsed].some((each) => each && isDeepStrictEqual(read, { result: each.value }))
}

/** Whether a write passed on a part of the value as it was read, and that part now reads differently. */
function changesUneditedPart({ value: { read }, note: { before, given } }) {
  const changes = (old, edited, now) => {
    if (isDeepStrictEqual(old, edited)) return !isDeepStrictEqual(old, now)
    if (!isRecord(edited) && !Array.isArray(edited)) return false
    return Object.keys({ ...edited, ...now }).some((name) => changes(old?.[name], edited[name], now?.[name]))
  }
  return before !== undefined && changes(...[before.result, given, read.result].map(withoutComputed))
}

/** Whether a value was edited and written back, and a transform has dropped the input from which the edited part came. */
const ignoresEdit = ({ schema, edit }, { value: { read }, note: { given } }) =>
  edit > 0 &&
  !isDeepStrictEqual(read.result, given) &&
  /\.(hide|hideUnless|rename|summarize|flatten)\(/.test(schemaText(schema))

/** Whether a schema would convert or reject a value that was read, if it were stored as it is. */
const changesAgain = ({ library, schema }, value) =>
  value === undefined || !isDeepStrictEqual(parseOnce(library, schema, JSON.parse(JSON.stringify(value))), { value })

/** Returns copies of a value, in each of which invalid content replaces one part that reads back as another. */
function withOneInvalidPart(given, read) {
  if (read === undefined || isDeepStrictEqual(given, read)) return []
  if (![given, read].every((each) => isRecord(each) || Array.isArray(each))) return [new Error('invalid')]
  return Object.keys(given).flatMap((name) =>
    withOneInvalidPart(given[name], read[name]).map((part) => Object.assign(structuredClone(given), { [name]: part })),
  )
}

const withoutComputed = (value) => (isRecord(value) ? { ...value, computed: undefined } : value)

/** Whether a write reads back as it was given, except for a computed field, and for fields that are undefined. */
const readsAsGiven = ({ value: { read }, note: { given } }) =>
  isDeepStrictEqual(...[read.result, given].map((each) => withoutUndefined(withoutComputed(each))))

function withoutUndefined(value) {
  if (Array.isArray(value)) return value.map(withoutUndefined)
  if (!isRecord(value)) return value
  const defined = Object.entries(value).filter(([, part]) => part !== undefined)
  return Object.fromEntries(defined.map(([name, part]) => [name, withoutUndefined(part)]))
}

const acceptsWithoutLoss = ({ step, older, newer }) =>
  isRefused(older) &&
  isAccepted(newer) &&
  readsBack(step, newer) &&
  (step.edit === undefined || !changesUneditedPart(newer))

/**
 * If a key has expired in one release and is kept in the other, returns the lifetimes of the writes since its registration:
 * 'ttl' for a write with a ttl of its own, and 'none' for a plain one.
 */
function lifetimesSinceRegistration({ program, step, scopes: [key] }, expired, kept) {
  if (expired?.value.events?.at(-1) !== 'expire' || kept?.value.value === undefined) return []
  const steps = program.steps.filter(({ id }) => id <= step.id)
  const from = steps.findIndex((each) => each.action === 'register' && each.key === key)
  return (from < 0 ? [] : steps.slice(from))
    .flatMap((each) => each.writes ?? each)
    .filter((write) => REPLACING.test(write.action) && (write.keys ?? [write.key]).includes(key))
    .filter(({ ttl, session }) => ttl !== 'keep' && session === undefined)
    .map(({ ttl }) => (ttl === undefined ? 'none' : 'ttl'))
}
const REPLACING = /^(put.*|txn|update|condPut)$/

/** Faults of a release that a later one has corrected, and changes that the changelog announces. */
export const LISTED = [
  {
    name: 'values that keep changing',
    kind: 'typed',
    isIn: upTo('0.4.0'),
    reason: 'A typed view stored a value that its schema would convert again, or reject, at the next update.',
    matches: ({ step, older, newer }) => {
      if (!isAccepted(older) || !isRefused(newer)) return false
      const { result } = older.value.read
      const compares = step.action === 'condPut' || step.action === 'txnIfValue'
      return (
        (!isDeepStrictEqual(result, older.note.given) && changesAgain(step, result)) ||
        (compares && changesAgain(step, older.note.before.result))
      )
    },
  },
  {
    name: 'content under a fallback',
    kind: 'typed',
    isIn: upTo('0.6.0'),
    isRare: true,
    reason: 'A typed view stored invalid content, which then read as the fallback of its schema.',
    matches: ({ step: { library, schema }, older, newer }) =>
      isAccepted(older) && isRefused(newer) && fallsBack(library, schema, older.note.given),
  },
  {
    name: 'entries under a fallback',
    kind: 'typed',
    isIn: upTo('0.8.0'),
    isRare: true,
    reason: 'A typed view stored a record with an invalid entry, and all of its entries then read as the fallback.',
    matches: ({ step: { library, schema }, older, newer }) =>
      isAccepted(older) &&
      isRefused(newer) &&
      /\.record\(\).*\.catch\(/.test(schemaText(schema)) &&
      fallsBack(library, schema, older.note.given),
  },
  {
    name: 'fallbacks of other alternatives',
    kind: 'typed',
    isIn: (version) => ['0.7.0', '0.8.0'].includes(version),
    isRare: true,
    reason: 'A typed view refused a valid input of a union, because a later alternative has a fallback.',
    matches: (each) =>
      /union\(.*\.catch\(/.test(schemaText(each.step.schema)) &&
      each.older.note?.message?.includes("the schema's default") &&
      acceptsWithoutLoss(each),
  },
  {
    name: 'inputs that read like a concealed fallback',
    kind: 'typed',
    isIn: upTo('0.4.0'),
    isRare: true,
    reason:
      'A parse function may convert a valid input to the very result of its fallback. It does not show which has happened, so later releases refuse both.',
    matches: ({ step: { library, schema, form }, older, newer }) =>
      form !== 'declared' &&
      isAccepted(older) &&
      isRefused(newer) &&
      newer.note.message.includes("the schema's default") &&
      withOneInvalidPart(older.note.given, older.value.read.result).some(
        (input) =>
          fallsBack(library, schema, input) &&
          isDeepStrictEqual(parseOnce(library, schema, input), { value: older.value.read.result }),
      ),
  },
  {
    name: 'lost attempts count',
    kind: 'effects',
    isIn: upTo('0.4.0'),
    reason: 'An attempt whose worker was lost did not count in `tries`, so an effect that kills workers ran for ever.',
    matches: ({ older, newer }) =>
      newer?.note?.isAfterLoss === true &&
      older?.ms !== undefined &&
      isDeepStrictEqual({ ...older.value, tries: older.value.tries + 1 }, newer.value) &&
      Math.abs(older.ms - newer.ms) <= RECOVERY_MS,
  },
  {
    name: 'lost attempts are given back',
    kind: 'effects',
    isIn: only('0.5.0'),
    reason:
      'A lost attempt still counted after a later one had reported a failure, although the effect was not at fault.',
    matches: ({ older, newer, newerRun, scopes: [effect] }) =>
      newerRun.some(({ scopes, note, atMs }) => scopes[0] === effect && note?.isAfterLoss && atMs < newer?.atMs) &&
      newer.value.tries < (older?.value.tries ?? Infinity),
  },
  {
    name: 'defaults for older clients',
    kind: 'inputs',
    isIn: upTo('0.5.0'),
    reason: 'In version 1 of a machine, the input of an older client did not get the defaults of the servers.',
    matches: ({ step, newer }) => step.older !== undefined && isParsedOnce(step, newer),
  },
  {
    name: 'normalized values',
    kind: 'typed',
    isIn: only('0.5.0'),
    reason: 'A typed view refused values that its schema normalizes without losing anything.',
    matches: acceptsWithoutLoss,
  },
  {
    name: 'plain writes of registered keys',
    kind: 'keys',
    isIn: only('0.5.0'),
    reason:
      'A write without a ttl or a session made a registered key permanent. The key now ends with its registration.',
    matches: (each) =>
      lifetimesSinceRegistration(each, each.newer, each.older).includes('none') && !each.older.value.expires,
  },
  {
    name: 'second parse',
    kind: 'inputs',
    isIn: only('0.6.0'),
    reason:
      "The servers parsed the client's output again, which put defaults into fields that a transform had removed.",
    matches: ({ step, older, newer }) => 'result' in older.value && isParsedOnce(step, newer),
  },
  {
    name: 'values in the form of the input',
    kind: 'typed',
    isIn: only('0.6.0'),
    reason: 'A typed view refused some valid inputs of a schema that hides or renames fields.',
    matches: acceptsWithoutLoss,
  },
  {
    name: 'inputs under a concealed fallback',
    kind: 'typed',
    isIn: only('0.5.0'),
    isRare: true,
    reason:
      'A typed view refused valid and invalid inputs of a parse function that hides them alike. Since 0.6.0 both are stored, now with a warning.',
    matches: ({ step: { library, schema, form }, older, newer }) =>
      form !== 'declared' &&
      isRefused(older) &&
      older.note.message.includes('as a different value') &&
      isAccepted(newer) &&
      fallsBack(library, schema, newer.note.given) &&
      /\.(hide\w*|rename|summarize|flatten)\(/.test(schemaText(schema)) &&
      newer.note.warnings?.some((message) => message.includes('fallback')),
  },
  {
    name: 'suspected fallbacks',
    kind: 'typed',
    isIn: only('0.6.0'),
    isRare: true,
    reason:
      'A typed view refused a value that may read back as a fallback. Since 0.7.0, it stores the value as given and warns, unless the fallback is certain.',
    matches: ({ step: { library, schema }, older, newer }) =>
      isRefused(older) &&
      older.note.message.includes("the schema's default") &&
      isAccepted(newer) &&
      isDeepStrictEqual(newer.value.stored, newer.note.given) &&
      fallsBack(library, schema, newer.note.given) &&
      newer.note.warnings?.some((message) => message.includes('is stored, but does not read back')),
  },
  {
    name: 'lost fields',
    kind: 'typed',
    isIn: upTo('0.6.0'),
    reason: 'Writing back a value that was read ignored an edit, or changed parts that the program had not touched.',
    matches: ({ step, older, newer }) =>
      isAccepted(older) &&
      (changesUneditedPart(older) || ignoresEdit(step, older)) &&
      (isRefused(newer) || (isAccepted(newer) && readsAsGiven(newer))),
  },
  {
    name: 'lost fields beside an ignored edit',
    kind: 'typed',
    isIn: upTo('0.6.0'),
    isRare: true,
    reason:
      'An edit that the schema cannot store also changed parts that the program had not touched. Those now stay, and the edit causes a warning.',
    matches: ({ older, newer }) =>
      isAccepted(older) &&
      changesUneditedPart(older) &&
      isAccepted(newer) &&
      !changesUneditedPart(newer) &&
      newer.note.warnings?.some((message) => message.includes('is stored, but does not read back')),
  },
  {
    name: 'lost fields of a new key',
    kind: 'typed',
    isIn: upTo('0.6.0'),
    isRare: true,
    reason: 'A value in the form of the output lost the fields that its schema derives from a hidden input.',
    matches: ({ step, older, newer }) =>
      isAccepted(older) &&
      isRefused(newer) &&
      /^(rename|summarize|flatten)$/.test(step.schema.transform?.name) &&
      Object.entries(older.note.given).some(
        ([name, part]) =>
          name !== 'extra' &&
          !(name in (step.schema.of.fields ?? {})) &&
          !keepsContent(part, older.value.read.result[name]),
      ),
  },
  {
    name: 'comparisons that never hold',
    kind: 'typed',
    isIn: upTo('0.6.0'),
    reason: 'A comparison with the value that was just read failed for ever, because that value would not read back.',
    matches: ({ older, newer }) =>
      older.value.write?.result === false &&
      (isRefused(newer) || (newer.value.write.result === true && readsAsGiven(newer))),
  },
  {
    name: 'values that do not read back',
    kind: 'typed',
    isIn: only('0.6.0'),
    isRare: true,
    reason:
      'A typed view stored an edit that read back differently, or a value that read as a default. Both fail since 0.7.0.',
    matches: ({ older, newer }) =>
      isAccepted(older) &&
      !readsAsGiven(older) &&
      isRefused(newer) &&
      (newer.note.before === undefined
        ? newer.note.message.includes("the schema's default")
        : isDeepStrictEqual(newer.value.read, newer.note.before)),
  },
  {
    name: 'stored forms that do not read back',
    kind: 'typed',
    isIn: only('0.6.0'),
    isRare: true,
    reason:
      'A value was stored in a form that read back differently, although another form reads back as it was given.',
    matches: ({ older, newer }) =>
      isAccepted(older) && !readsAsGiven(older) && isAccepted(newer) && readsAsGiven(newer),
  },
  {
    name: 'edits that are taken for inputs',
    kind: 'typed',
    isIn: only('0.6.0'),
    isRare: true,
    reason:
      'A typed view refused an edit that its schema would convert. Without `exact`, it is stored as given since 0.7.0 (docs/status.md).',
    matches: ({ step, older, newer }) =>
      step.edit > 0 &&
      isRefused(older) &&
      older.note.message.includes('would read back') &&
      isAccepted(newer) &&
      isDeepStrictEqual(newer.value.stored, JSON.parse(JSON.stringify(newer.note.given))),
  },
  {
    name: 'own ttl of a registered key',
    kind: 'keys',
    isIn: only('0.6.0'),
    reason: 'The end of a registration deleted its key even after a write had given the key a ttl of its own.',
    matches: (each) => {
      const lifetimes = lifetimesSinceRegistration(each, each.older, each.newer)
      return (
        lifetimes.includes('ttl') &&
        (each.newer.value.expires || lifetimes.lastIndexOf('none') > lifetimes.indexOf('ttl'))
      )
    },
  },
  {
    name: 'waiting for any write',
    kind: 'keys',
    isIn: only('0.6.0'),
    reason: '`mirror.waitFor` rejected the results of writes that have no `version`.',
    matches: ({ id, older, newer }) =>
      id.endsWith('mirror') && older?.value.error === 'INVALID_ARGUMENT' && newer?.value.result !== undefined,
  },
  {
    name: 'order of permits',
    kind: 'locks',
    isIn: only('0.6.0'),
    reason: "A client's first request for a permit was served after its later ones.",
    matches: ({ program, older, newer }) =>
      program.primitive === 'permit' &&
      older?.value.result?.isInCallOrder === false &&
      newer?.value.result?.isInCallOrder === true,
  },
  {
    name: 'effects behind a lost one',
    kind: 'effects',
    isIn: only('0.6.0'),
    reason: 'After the loss of a worker, all busy workers started nothing while they waited to retry its effect alone.',
    matches: ({ id, older, newer, olderRun }) =>
      id.startsWith('attempt') &&
      newer !== undefined &&
      olderRun.some((each) => each.id.startsWith('whether') && each.value && each.atMs < newer.atMs) &&
      (older === undefined || (isDeepStrictEqual(older.value, newer.value) && older.ms > newer.ms)),
  },
  {
    name: 'generated defaults',
    kind: 'typed',
    isIn: only('0.7.0'),
    reason: 'A generated default was not stored, so each read returned another one.',
    matches: ({ older, newer }) =>
      older.value.read?.isStable === false &&
      isDeepStrictEqual(newer.value, { write: older.value.write, read: { isStable: true }, stored: ['name', 'made'] }),
  },
  {
    name: 'reads of mirrors, watches and caches',
    kind: 'typed',
    isIn: only('0.7.0'),
    reason: 'A write was checked against an earlier get, but not against these reads.',
    matches: ({ older, newer }) =>
      older.note?.afterGet !== undefined &&
      !isDeepStrictEqual(older.value.write, older.note.afterGet) &&
      isDeepStrictEqual(newer.value.write, older.note.afterGet),
  },
  {
    name: 'local times',
    kind: 'inputs',
    isIn: only('0.7.0'),
    reason: 'Depending on the other fields, the servers parsed an input, and took its local times for UTC.',
    matches: ({ step, older, newer }) =>
      older.value.result?.input?.at?.getUTCHours() === 14 &&
      isParsedOnce({ ...step, input: { ...step.input, at: INSTANT } }, newer),
  },
  {
    name: 'undefined fields for older clients',
    kind: 'inputs',
    isIn: only('0.7.0'),
    isRare: true,
    reason:
      "Depending on the other fields, the servers parsed an older client's input, and added a field whose default becomes undefined. They now add only fields that have a value.",
    matches: ({ step, older, newer }) =>
      step.older !== undefined &&
      isParsedOnce(step, older) &&
      !isDeepStrictEqual(older.value, newer.value) &&
      isDeepStrictEqual(withoutUndefined(older.value), withoutUndefined(newer.value)),
  },
  {
    name: 'verdicts under an idempotency key',
    kind: 'typed',
    isIn: only('0.8.0'),
    reason: 'With an idempotency key, a condition compared the stored text, or its repetition was not recognized.',
    matches: ({ id, step, older, newer }) =>
      step.action === 'keyedTxn' &&
      id === `step ${step.id}` &&
      isDeepStrictEqual(newer.value, {
        ...older.value,
        write: { result: Array(3).fill(older.value.write.result?.[0]) },
      }),
  },
  {
    name: 'parses under an idempotency key',
    kind: 'typed',
    isIn: only('0.8.0'),
    isRare: true,
    reason: 'Of the three commits of this step, only the one without an idempotency key decoded the stored value.',
    matches: ({ step, older, newer }) => step.action === 'keyedTxn' && newer.calls <= 3 * older.calls,
  },
  {
    name: 'stored record of an exact write',
    kind: 'typed',
    isIn: only('0.8.0'),
    reason: 'With `exact`, the result of a write lacked the defaults that the write had stored.',
    matches: ({ step, older, newer }) =>
      step.exact === true &&
      isAccepted(older) &&
      isDeepStrictEqual(older.value.write.result, older.note.given) &&
      isDeepStrictEqual(newer.value, { ...older.value, write: older.value.read }),
  },
]

/** Returns the entry that explains a difference between these versions, or undefined. */
export function listedAs(difference, olderVersion, newerVersion) {
  if (difference.id === 'the process') return undefined
  return LISTED.find(
    ({ kind, isIn, matches }) =>
      kind === difference.program.kind && isIn(olderVersion) && !isIn(newerVersion) && matches(difference),
  )
}
