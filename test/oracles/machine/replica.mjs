// One replica of the oracle's machine, driven entry by entry through the StateMachine interface.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { runProgram } from './program.mjs'
import { print, randomFrom, stateFrom } from './values.mjs'

/** The same command has several names, because a machine adapts the way that it runs a command to its past runs. */
export const RUN_NAMES = ['run', ...Array.from({ length: 11 }, (_, i) => `run${i}`)]

/** Loads a checkout of Coppice, and returns a function that creates replicas with it. */
export async function loadReplicas(root) {
  // The checkout of a release up to 0.11.0 exports compiled files, and must have been built.
  const isCompiled = readFileSync(join(root, 'packages/machine/package.json'), 'utf8').includes('./dist/')
  const load = (name, file) =>
    import(pathToFileURL(join(root, 'packages', name, isCompiled ? `dist/${file}.js` : `src/${file}.ts`)).href)
  const { command, defineMachine, query } = await load('machine', 'index')
  const wire = await load('machine', 'core/wire')
  const { decodeData } = await load('machine', 'core/data/decode')
  const { DefinedMachine } = await load('machine', 'core/machine')
  const { guard } = await load('machine', 'shell/guard')
  const { Reader, Writer } = await load('protocol', 'index')
  const { nodeBytes } = await load('runtime', 'index')
  const anything = { '~standard': { validate: (value) => ({ value }) } }
  const runs = Object.fromEntries(RUN_NAMES.map((name) => [name, command(anything, runProgram)]))

  return (seed, { isLegacy = false, isDevelopment = false, aliases, maxDrafts, logFormat = 8, initial, run } = {}) => {
    const definition = defineMachine({
      name: 'oracle',
      version: 1,
      aliases,
      initial: initial ?? (() => stateFrom(randomFrom(seed), isLegacy)),
      commands: {
        ...(run === undefined ? runs : { run: command(anything, run) }),
        timer: command(anything, (_, input, context) => context.publish('timer', input)),
      },
      queries: {
        ask: query(anything, (state, input) => runProgram(state, input, undefined)),
        state: query((state) => print(state)),
      },
    })
    const report = () => undefined
    // A machine that is constructed directly has no watchdog, which would start a thread for every entry.
    const ports = { bytes: nodeBytes, guard, report, isDevelopment, isSimulation: isDevelopment, maxDrafts }
    const machine = new DefinedMachine(definition.versions, ports)
    /** Has no commands, and gets only the outcomes. */
    const backup = isLegacy ? undefined : new DefinedMachine([{ ...definition.versions[0], commands: {} }], ports)
    const last = { outcomeBytes: 0 }
    const replicate = () => {
      if (backup === undefined) return
      const outcomes = machine.supervision.outcomes.take()
      last.outcomeBytes = outcomes.length
      backup.applyOutcomes(outcomes)
    }
    if (isLegacy) machine.supervision?.enable(false)
    else machine.supervision.enable(true, undefined, logFormat)
    let index = 0
    let published = []
    const changes = {
      change(stream, _kind, topic, topicStart, topicEnd, payload, start, end) {
        const name = Buffer.from(topic.subarray(topicStart, topicEnd)).toString()
        if (stream === 0) published.push([name, decodeData(new Reader(payload, start, end), nodeBytes)])
      },
    }
    const apply = (operation) => {
      const out = new Writer(64)
      machine.apply(++index, index * 2, operation, 0, operation.length, out, changes)
      replicate()
      return wire.decodeReply(out.take(), nodeBytes)
    }
    const call = (name, input) => apply(wire.encodeCall(name, input, index, nodeBytes))
    apply(wire.encodeSetClock(1, 1))
    return {
      machine,
      backup,
      last,
      call,
      ask(name, input, asked = machine) {
        const request = wire.encodeQuery(name, input, nodeBytes)
        const out = new Writer(64)
        asked.read(request, 0, request.length, out)
        return wire.decodeReply(out.take(), nodeBytes)
      },
      /** Runs the timers, completes the effects and calls, and returns the values of all four kinds by kind. */
      drain() {
        machine.tick(++index, index * 2, changes)
        const sent = { emit: [], publish: [], after: [], call: [] }
        for (const [topic, value] of published) sent[topic === 'timer' ? 'after' : 'publish'].push(value)
        published = []
        const { effects } = call('$take', { names: ['effect', '$deliver'], most: 99, forMs: 1 }).value
        for (const { name, payload } of effects) if (name === 'effect') sent.emit.push(payload)
        if (effects.length > 0) call('$done', effects.map(({ id }) => id)) // prettier-ignore
        if (effects.every(({ name }) => name === 'effect')) return sent
        const { calls } = call('$heard', { group: 'other' }).value
        for (const [, bytes] of calls) sent.call.push(wire.decodeOperation(bytes, 0, bytes.length, nodeBytes).input)
        call('$heard', { group: 'other', answers: calls.map(([number]) => [number, Uint8Array.of(0, 0)]) })
        return sent
      },
    }
  }
}

/** Takes a snapshot in small pieces, so that commands can run between them. */
export function snapshotOf(machine) {
  const capture = machine.getState()
  const pieces = []
  const step = (bytes) => {
    const piece = capture.next(bytes)
    if (piece !== undefined) pieces.push(piece.slice())
    return piece !== undefined
  }
  const finish = () => {
    while (step(4_096));
    capture.release()
    return pieces
  }
  return { step, finish }
}

export function loadInto(machine, pieces) {
  const loader = machine.setState()
  for (const piece of pieces) loader.add(piece)
  loader.finish()
}
