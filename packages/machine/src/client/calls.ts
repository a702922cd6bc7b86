// Calls to a machine, typed by its definition: commands are done exactly once, queries are answered by
// any replica.
import { WriteSlot } from '@coppice/clerk/core'
import { CoppiceError } from '@coppice/protocol'
import type { Data } from '../core/data/data.js'
import {
  parsed,
  type AnyCommand,
  type AnyDefinition,
  type AnyQuery,
  type Command,
  type Query,
} from '../core/definition.js'
import { decodeReply, encodeCall, encodeQuery, encodeSetClock, isNoClock, type Reply } from '../core/wire.js'
import { clerkOptions, type CallOptions, type CallPorts } from './call-ports.js'
import { TopicWatch, type TopicWatchOptions } from './topic-watch.js'

type Args<Input> = undefined extends Input
  ? [input?: Input, options?: CallOptions]
  : [input: Input, options?: CallOptions]
type CallOf<T> =
  T extends Command<never, infer Input, infer Output>
    ? (...args: Args<Input>) => Promise<Output>
    : T extends Query<never, infer Input, infer Output>
      ? (...args: Args<Input>) => Promise<Output>
      : never

/** The commands and queries of a machine, as functions; and `watch`, which no command can be called. */
export type Calls<Commands, Queries> = { readonly [K in keyof Commands]: CallOf<Commands[K]> } & {
  readonly [K in keyof Queries]: CallOf<Queries[K]>
} & {
  /** Tells what commands publish under this topic: all of it, once and in order. */
  watch<Value = unknown>(topic: string, options?: TopicWatchOptions): TopicWatch<Value>
}

/**
 * A command or a query has thrown, and changed nothing. `name`, `message` and `code` are those of what
 * was thrown.
 */
export class MachineError extends Error {
  readonly code: string | undefined
  readonly outcome = 'not-applied'
  constructor({ name, message, code }: { readonly name: string; readonly message: string; readonly code?: unknown }) {
    super(message)
    this.name = name
    this.code = typeof code === 'string' ? code : undefined
  }
}

/** The machine of the clerk's group. Throws nothing: whether it is this one shows at the first call. */
export function callsTo<C, Q>(definition: AnyDefinition, ports: CallPorts): Calls<C, Q> {
  const calls: Record<string, (input?: unknown, options?: CallOptions) => Promise<unknown>> = {}
  const watch = (topic: string, options?: TopicWatchOptions): TopicWatch<unknown> =>
    new TopicWatch(ports, topic, options)
  for (const [name, command] of Object.entries(definition.commands))
    calls[name] = async (input, options) => submit(ports, name, inputFor(name, command, input), options)
  for (const [name, query] of Object.entries(definition.queries ?? {}))
    calls[name] = async (input, options) => ask(ports, name, inputFor(name, query, input), options)
  return Object.assign(calls, { watch }) as unknown as Calls<C, Q>
}

function inputFor(name: string, { schema }: AnyCommand | AnyQuery, input: unknown): unknown {
  const result = parsed(schema, input)
  if ('value' in result) return result.value
  throw new CoppiceError(`${name}: ${result.problem}`, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}

export async function submit(
  { clerk, bytes, wallMs }: CallPorts,
  name: string,
  input: unknown,
  options?: CallOptions,
): Promise<unknown> {
  // Each time another operation: the first one was answered.
  const nonce = (): number => Math.floor(clerk.random() * 2 ** 32)
  const operation = (): Uint8Array => encodeCall(name, input, nonce(), bytes)
  const call = clerkOptions(options)
  const slot = new WriteSlot(clerk, options?.ordered)
  try {
    const reply = decodeReply(await slot.submit(operation(), call, isNoClock), bytes)
    if (reply.kind !== 'noClock') return valueOf(reply)
    // The first caller of all says what time it is: by the servers' clocks, where somebody vouches for them.
    const { earliest } = (await clerk.time?.(call)) ?? { earliest: 0 }
    await slot.submit(encodeSetClock(Math.floor(earliest > 0 ? earliest : wallMs()), nonce()), call, isNoClock)
    return valueOf(decodeReply(await slot.submit(operation(), call, isNoClock), bytes))
  } finally {
    slot.release()
  }
}

export async function ask(
  { clerk, bytes }: CallPorts,
  name: string,
  input: unknown,
  options?: CallOptions,
): Promise<unknown> {
  return valueOf(decodeReply(await clerk.read(encodeQuery(name, input, bytes), clerkOptions(options)), bytes))
}

function valueOf(reply: Reply): Data {
  if (reply.kind === 'done') return reply.value
  if (reply.kind === 'failed') throw new MachineError(reply)
  throw new Error('the group still does not know what time it is')
}
