// Runs the same generated commands on plain JavaScript data and on a machine, and compares everything observable.
import { runProgram } from './program.mjs'
import { loadInto, RUN_NAMES, snapshotOf } from './replica.mjs'
import { copyTree, NotData, print, randomFrom, stateFrom, treeOf } from './values.mjs'

export const COMMANDS_PER_SEED = 25
/** Aliases multiply when they are copied. A seed ends at the latest when its printed state has grown by this much. */
export const MAX_STATE_LENGTH = 12_000

/** Returns what plain JavaScript does, with the documented rule that the state is a tree of data between commands. */
function onPlainData(before, input, isQuery, rejectsAliases) {
  const state = copyTree(before)
  const notes = {}
  const sent = { emit: [], publish: [], after: [], call: [] }
  const record =
    (list) =>
    (...args) =>
      void list.push(treeOf(args.at(-1), true))
  const context = isQuery
    ? undefined
    : { emit: record(sent.emit), publish: record(sent.publish), after: record(sent.after), call: record(sent.call) }
  try {
    const result = runProgram(state, input, context, notes)
    if (!notes.writes && !notes.isUnsupported) return { ...notes, result, sent, state: before }
    return { ...notes, result, sent, state: treeOf(state, false, rejectsAliases ? new Set() : undefined) }
  } catch (error) {
    return { ...notes, error }
  }
}

const isRejection = (reply) => reply.kind === 'failed' && /^(StateError|NoDataError)$/.test(reply.name)

export function expectSame(what, actual, expected) {
  if (actual === expected) return
  let at = 0
  while (actual[at] === expected[at]) at++
  const around = (text) => String(text).slice(Math.max(0, at - 150), at + 150)
  throw new Error(`${what} differs\n  machine: ${around(actual)}\n  expected: ${around(expected)}`)
}

/** Returns true if the machine has run the program to its end. */
function checkReply(reply, expected, mayReject) {
  if (isRejection(reply) && (mayReject || expected.error instanceof NotData)) return false
  if (expected.error === undefined) {
    expectSame('the result', reply.kind === 'done' ? reply.value.join('\n') : print(reply), expected.result.join('\n'))
    return true
  }
  const { name, message, seen } = expected.error
  // A machine puts the name of the query before the message of an error that the engine has thrown.
  expectSame('the error', print([reply.name, reply.message?.replace(/^ask: /, '')]), print([name, message]))
  // Large fields are left out of an error.
  if (print(seen).length < 8_000) expectSame("the error's fields", print(reply.fields?.seen), print(seen))
  return false
}

/** Throws at the first difference. Adds the outcomes to `counts`. */
export function compareSeed(seed, newReplica, counts) {
  const r = randomFrom(seed ^ 0x5eed)
  const isDevelopment = seed % 32 === 0
  const aliases = seed % 20 === 5 ? 'reject' : seed % 20 === 15 ? undefined : 'copy'
  const logFormat = seed % 6 === 3 ? 7 : 8
  const main = newReplica(seed, {
    logFormat,
    isDevelopment,
    aliases,
    maxDrafts: seed % 7 < 2 ? 2 + r.int(4) : undefined,
  })
  /** Applies the same log, but restarts from snapshots at other points. */
  const restarted = seed % 16 === 1 ? newReplica(seed, { aliases }) : undefined
  let state = treeOf(stateFrom(randomFrom(seed), false))
  const maxLength = print(state).length + (seed % 50 === 7 ? MAX_STATE_LENGTH : 600)
  let snapshot
  for (let i = 0; i < COMMANDS_PER_SEED; i++) {
    const input = { seed: r.int(2 ** 32), isPortable: false }
    const expected = onPlainData(state, input, false, aliases !== 'copy')
    const name = RUN_NAMES[i % RUN_NAMES.length]
    const reply = main.call(name, input)
    counts.commands++
    const again = restarted?.call(name, input) ?? reply
    if (again !== reply) expectSame("the restarted replica's reply", print(again), print(reply))
    const isDone = checkReply(reply, expected, expected.isUnsupported)
    if (isDone) state = expected.state
    else counts[isRejection(reply) ? 'rejected' : 'threw']++
    const hasSent = Object.values(expected.sent ?? {}).some((values) => values.length > 0)
    const nothing = { emit: [], publish: [], after: [], call: [] }
    if (hasSent || (!isDone && r.chance(0.3)) || r.chance(0.01)) {
      expectSame('what was sent', print(main.drain()), print(isDone ? expected.sent : nothing))
      restarted?.drain()
    }
    if (r.chance(0.1)) {
      const question = { seed: r.int(2 ** 32), isPortable: false, isFrozen: !isDevelopment }
      const answer = onPlainData(state, question, true)
      checkReply(main.ask('ask', question), answer, answer.writes || answer.isUnsupported)
      counts.queries++
    }
    // A difference in the state lasts until a command overwrites it, so the comparison can skip some commands.
    if (i === COMMANDS_PER_SEED - 1 || r.chance(0.2)) {
      const printed = print(state)
      expectSame('the state', main.ask('state').value, printed)
      expectSame("the backup's state", main.ask('state', undefined, main.backup).value, printed)
      expectSame("the backup's hash", main.backup.hash(), main.machine.hash())
      if (printed.length > maxLength) break
    }
    for (const { machine } of restarted === undefined ? [main] : [main, restarted])
      if (r.chance(0.03)) loadInto(machine, snapshotOf(machine).finish())
    if (r.chance(0.03)) loadInto(main.backup, snapshotOf(main.backup).finish())
    if (r.chance(0.01)) snapshot ??= { ...snapshotOf(main.machine), hash: main.machine.hash() }
    snapshot?.step(r.int(200))
  }
  if (restarted !== undefined)
    expectSame("the restarted replica's state", restarted.machine.hash(), main.machine.hash())
  if (snapshot === undefined) return
  loadInto(main.machine, snapshot.finish())
  expectSame('a snapshot taken during commands', main.machine.hash(), snapshot.hash)
}
