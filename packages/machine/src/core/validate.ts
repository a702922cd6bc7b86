// Validates commands and queries before they enter the log or are answered.
import { DecodeError } from '@coppice/protocol'
import type { LogRules } from './replay/log-rules.ts'
import type { Data } from './data/data.ts'
import { namedIn, parseInput, titleOf, type AnyDefinition } from './definition.ts'
import { textOf } from './failure.ts'
import { isKeyedCall, ONCE, type KeyedCall } from './work/idempotency.ts'
import { BUILT_IN_QUERIES, OUTBOX_COMMANDS } from './work/outbox.ts'
import { CANCEL, RETRY } from './work/pending-work.ts'
import type { GuardScope, MachinePorts } from './ports.ts'
import { isIncoming, RECEIVE } from './work/received-calls.ts'
import type { Root } from './root.ts'
import { parsable } from './run/defaults.ts'
import { isMarkedInput, problemOfMarks, type MarkedInput } from './run/marked-input.ts'
import { ACKNOWLEDGMENT, isAcknowledgment } from './work/sent-calls.ts'
import { decodeCall, decodeOperation, decodeQuery, decodeReply, formOf, RAW_INPUT, SKIP } from './wire.ts'

/** The state that validation depends on. */
export interface GroupState {
  readonly definition: AnyDefinition
  readonly poisoned: Root['poisoned']
  readonly rules: LogRules
}

/** The reason to reject a request in an old log format. A group keeps one only until a poisoned entry has been skipped. */
export const NEEDS_NEWER_FORMAT =
  'this call needs the present log format, to which the group switches once no stored entry blocks it'

/** Returns the reason to reject a request, or undefined if it is valid. */
export function validate(
  kind: 'command' | 'query',
  request: Uint8Array,
  group: GroupState,
  ports: MachinePorts,
): string | undefined {
  try {
    const call = (kind === 'query' ? decodeQuery : decodeOperation)(request, 0, request.length, ports.bytes)
    return 'name' in call ? validateCall(kind, call.name, call.input, group, ports) : undefined
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return `this group hosts the custom state machine ${titleOf(group.definition)}, and the request is not a call to such a machine`
  }
}

/** Returns the first entry that blocks the group. */
export function firstPoisoned(poisoned: Root['poisoned']): { index: number; message: string } | undefined {
  if (poisoned === undefined) return undefined
  const [index, command] = poisoned.entries().next().value!
  return {
    index,
    message: `log entry ${index} (command ${command}) does not finish, and blocks the group until it is skipped`,
  }
}

function validateCall(
  kind: 'command' | 'query',
  sent: string,
  input: Data,
  group: GroupState,
  ports: MachinePorts,
): string | undefined {
  const { definition, poisoned, rules } = group
  if (kind === 'command' && !rules.managesWork && (sent === ONCE || sent === CANCEL || sent === RETRY))
    return NEEDS_NEWER_FORMAT
  if (kind === 'command' && sent === ONCE) {
    const call = isKeyedCall(input) ? decodeCall((input as unknown as KeyedCall)[2], ports.bytes) : undefined
    if (call === undefined || (call.name.startsWith('$') && !call.name.startsWith(RAW_INPUT)))
      return `${ONCE} needs an idempotency key, a ttl and a call of a command`
    return validateCall(kind, call.name, call.input, group, ports)
  }
  if (kind === 'command' && (sent === RECEIVE || sent === ACKNOWLEDGMENT)) return validateCourier(sent, input, ports)
  if (kind === 'command' && sent === SKIP) {
    if (poisoned?.has(input as number) === true) return undefined
    return `the group is not blocked by log entry ${String(input)}${poisoned ? `: ${firstPoisoned(poisoned)!.message}` : ''}`
  }
  if (Object.hasOwn(kind === 'command' ? OUTBOX_COMMANDS : BUILT_IN_QUERIES, sent)) return undefined
  if (poisoned !== undefined) return `${firstPoisoned(poisoned)!.message}: see "coppice doctor"`
  const { form, name } = formOf(sent)
  const known = kind === 'command' ? namedIn(definition.commands, name) : namedIn(definition.queries ?? {}, name)
  if (known === undefined) return `machine ${titleOf(definition)} has no ${kind} ${JSON.stringify(name.slice(0, 100))}`
  const isSupported = form === 'marked' ? rules.records === 'outcomes' : form === 'parsed' || rules.hasRawInput
  if (!isSupported && kind === 'command') return NEEDS_NEWER_FORMAT
  if (form === 'marked' && !isMarkedInput(input)) return `${name}: the marks of its input are malformed`
  const marked = form === 'marked' ? (input as unknown as MarkedInput) : undefined
  const scope: GuardScope = { name, rules, hasCreatedPromise: false }
  try {
    const check = (): string | undefined => {
      const result = parseInput(known.schema, marked === undefined ? input : parsable(marked[0]))
      return 'problem' in result ? result.problem : marked && problemOfMarks(known.schema, marked, result.value)
    }
    const problem = ports.guard(scope, () => ports.guard.inTimeZone(marked?.[4], check))
    if (problem === undefined) return undefined
    // If the schema made a forbidden call, such as `Date.now()`, report that error. Schema libraries catch it and
    // report a different problem.
    if (scope.forbidden !== undefined) throw scope.forbidden
    return `${name}: ${problem}`
  } catch (thrown) {
    // The usual advice for a forbidden call names the context, which a schema does not get.
    const why =
      scope.forbiddenName === undefined
        ? textOf(thrown, 'message')
        : `it uses ${scope.forbiddenName}, which is not the same at every replica: pass the value in the call's input, or move that step from the schema into the ${kind}`
    return `${name}: its schema threw an error: ${why}`
  }
}

/**
 * Validates a batch of calls or replies between groups. Throws a DecodeError for a malformed call or reply, which must
 * never enter the log.
 */
function validateCourier(name: string, input: Data, { bytes }: MachinePorts): string | undefined {
  if (name === RECEIVE && isIncoming(input)) for (const [, call] of input.calls) decodeCall(call, bytes)
  else if (name === ACKNOWLEDGMENT && isAcknowledgment(input))
    for (const [, reply] of input.answers ?? []) decodeReply(reply, bytes)
  else return `${name} is reserved for calls between groups, and this input is not one`
  return undefined
}
