// Formats calls and replies for the transcripts of simulations.
import { inspect } from 'node:util'
import { nodeBytes } from '@coppice/runtime'
import { decodeOperation, decodeQuery, decodeReply, formOf } from '../core/wire.ts'

const show = (value: unknown): string =>
  inspect(value, { depth: 4, breakLength: Infinity, maxArrayLength: 10, maxStringLength: 60 })

export function formatMessage(what: 'command' | 'query' | 'answer', bytes: Uint8Array): string {
  if (what === 'answer') {
    const reply = decodeReply(bytes, nodeBytes)
    if (reply.kind === 'done') return show(reply.value)
    return reply.kind === 'failed' ? `${reply.name}: ${reply.message}` : "the group's clock is not set"
  }
  const call =
    what === 'query'
      ? decodeQuery(bytes, 0, bytes.length, nodeBytes)
      : decodeOperation(bytes, 0, bytes.length, nodeBytes)
  if (!('name' in call)) return `set the clock to ${new Date(call.unixMs).toISOString()}`
  const { form, name } = formOf(call.name)
  const input: unknown = form === 'marked' && Array.isArray(call.input) ? call.input[0] : call.input
  return `${name}(${input === undefined ? '' : show(input)})`
}
