// The client of the bare processes. The puts of a turn form one batch, and so do its gets.
import type { Dataset, Store } from '@coppice/cli/bench'
import { dial, OPERATION_HEAD_BYTES } from './bare-wire.ts'

const NO_VALUE = new Uint8Array(0)

export async function openStore({ port }: { readonly port: number }, dataset: Dataset): Promise<Store> {
  const [puts, gets] = [dial(port), dial(port)]
  const [put, get] = [batching(puts.ask), batching(gets.ask)]
  return {
    put: (key) => put(dataset.name(key), dataset.value()),
    get: (key) => get(dataset.name(key), NO_VALUE),
    close: async () => [puts, gets].forEach(({ close }) => close()),
  }
}

/** Returns a function that adds an operation to the current batch, and resolves with the reply to that batch. */
function batching(ask: (batch: Buffer) => Promise<Buffer>): (key: string, value: Uint8Array) => Promise<Buffer> {
  let buffer = Buffer.alloc(0)
  let length = 0
  let reply: Promise<Buffer>
  const flush = (resolve: (reply: Promise<Buffer>) => void): void => {
    resolve(ask(buffer.subarray(0, length)))
    length = 0
  }
  return (key, value) => {
    if (length === 0) reply = new Promise((resolve) => process.nextTick(flush, resolve))
    const end = length + OPERATION_HEAD_BYTES + key.length + value.length
    if (end > buffer.length) buffer = Buffer.concat([buffer], 2 * end)
    buffer[length] = key.length
    buffer.writeUInt32BE(value.length, length + 1)
    buffer.write(key, length + OPERATION_HEAD_BYTES, 'latin1')
    buffer.set(value, end - value.length)
    length = end
    return reply
  }
}
