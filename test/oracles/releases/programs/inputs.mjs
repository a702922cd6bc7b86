// Programs that pass inputs to a machine with drawn schemas, and observe what its commands, queries and timers receive.
// Some calls come from an older client, whose schema lacks a field for which the servers have a default.
import { z } from 'zod'
import { drawServerFault, RECOVERY_MS } from '../faults.mjs'
import { buildSchema, countingParses, drawCase, drawInput } from '../schemas.mjs'

export const since = '0.2.0'

export const CALLS = ['command', 'keyedCommand', 'query', 'timer']

/** The client's time zone, and a local time with its instant. Machines run in UTC. */
const ZONE = 'America/New_York'
const LOCAL_TIME = '2030-03-01T14:30'
export const INSTANT = '2030-03-01T19:30:00.000Z'

export function draw(d) {
  const replicas = d.chance(0.15) ? 3 : 1
  const libraries = d.has('0.3.0') ? ['zod', 'zod', 'valibot'] : ['zod']
  const kindsOf = (library) => (d.has('0.3.0') ? ['date', 'map', 'set', ...(library === 'zod' ? ['codec'] : [])] : [])
  const stepsOf = () => {
    const { library, schema, input: first } = drawCase(d, libraries, kindsOf)
    return d.times(3, 3, (index) => {
      const older = index > 0 && d.chance(0.5) ? withoutDefault(d, schema) : undefined
      const action = d.pick(['command', 'command', 'query', 'timer', d.has('0.4.0') ? 'keyedCommand' : 'command'])
      const input = index === 0 ? first : drawInput(d, older ?? schema, 0.05)
      const fault = replicas > 1 && d.chance(0.04) && { fault: drawServerFault(d), forMs: RECOVERY_MS }
      return { action, library, schema, ...(older && { older }), input, ...fault }
    })
  }
  const bookingOf = () => {
    const { library, schema: other, input } = drawCase(d, libraries, kindsOf)
    const schema = { type: 'object', fields: { at: { type: 'localTime' }, other }, unknownFields: 'strip' }
    return { action: d.pick(['command', 'query']), library, schema, input: { at: LOCAL_TIME, other: input } }
  }
  const steps = [...d.times(16, 16, stepsOf).flat(), ...(d.has('0.7.0') ? d.times(10, 10, bookingOf) : [])]
  // A fault makes servers validate a call again.
  return { replicas, clients: ['app'], countsCalls: d.has('0.7.0') && replicas === 1, steps }
}

/** Returns the schema as it was before a field with a default was added, or undefined if it has no such field. */
function withoutDefault(d, schema) {
  if (schema.type === 'transform' || schema.type === 'catch') return undefined
  if (schema.of !== undefined) {
    const of = withoutDefault(d, schema.of)
    return of && { ...schema, of }
  }
  if (schema.type !== 'object') return undefined
  const [name, field] = d.pick(Object.entries(schema.fields))
  const { [name]: _, ...others } = schema.fields
  if (field.type === 'default') return { ...schema, fields: others }
  const older = withoutDefault(d, field)
  return older && { ...schema, fields: { ...others, [name]: older } }
}

function machineOf({ defineMachine, command, query }, steps, schemaOf) {
  const commands = { schedule: command(z.any(), (_, { name, input }, context) => void context.after(1, name, input)) }
  const queries = { received: query(z.number(), (state, id) => state.received.get(id)) }
  for (const step of steps) {
    const schema = countingParses(buildSchema(step.library, schemaOf(step)))
    if (step.action === 'query') queries[`call${step.id}`] = query(schema, (_, input) => ({ input }))
    else commands[`call${step.id}`] = command(schema, (state, input) => void state.received.set(step.id, { input }))
  }
  return defineMachine({ name: 'inputs', version: 1, initial: () => ({ received: new Map() }), commands, queries })
}

export async function start(run) {
  const { sdk, program } = run
  process.env.TZ = ZONE
  const machine = machineOf(sdk.machine, program.steps, ({ schema }) => schema)
  await run.start({ machine })
  // Only the calls of `older` steps use another schema than the servers.
  const calls = run.clients
    .get('app')
    .machine(machineOf(sdk.machine, program.steps, ({ older, schema }) => older ?? schema))
  const send = async ({ id, action, input }) => {
    const name = `call${id}`
    if (action === 'query') return calls[name](input)
    if (action === 'timer') {
      await calls.schedule({ name, input })
      await new Promise((resolve) => setTimeout(resolve, 50))
    } else await calls[name](input, action === 'keyedCommand' ? { idempotencyKey: name } : undefined)
    return calls.received(id)
  }
  const act = (step) => {
    const scopes = [`call ${step.id}`]
    return run.countCalls(step, scopes, () => run.call(step, scopes, () => send(structuredClone(step))))
  }
  return { act }
}
