// The frame writer against the library ws, whose own sender is the oracle.
import type { Socket } from 'node:net'
import { Writable } from 'node:stream'
import { expect, test } from 'vitest'
import * as wsModule from 'ws'
import { writeFrame } from '../../../../packages/runtime/src/network/websocket/frame-writer.ts'

const { Sender } = wsModule as unknown as { Sender: { frame(data: Buffer, options: object): Buffer[] } }
/** The sizes on both sides of each change in the header's layout, and of the limit for copying. */
const SIZES = [0, 1, 125, 126, 255, 256, 1_024, 1_025, 65_535, 65_536, 0x01_02_03]

test.each([undefined, 0, -0x12_34_56_78])(
  'frames of every size have the bytes that ws would send (mask: %s)',
  async (mask) => {
    for (const size of SIZES) {
      const payload = Uint8Array.from({ length: size }, (_, i) => i * 7)
      const chunks: Buffer[] = []
      const socket = new Writable({
        write(chunk: Buffer, _, done) {
          chunks.push(chunk)
          done()
        },
      })
      await new Promise<void>((resolve) =>
        writeFrame(socket as Socket, mask, [payload.subarray(0, 5), payload.subarray(5)], resolve),
      )
      const generateMask = (bytes: Buffer) => bytes.writeInt32LE(mask!)
      const options = {
        fin: true,
        opcode: 2,
        mask: mask !== undefined,
        generateMask,
        maskBuffer: Buffer.alloc(4),
        readOnly: true,
      }
      const expected = Buffer.concat(Sender.frame(Buffer.from(payload), options))
      expect(Buffer.concat(chunks).equals(expected), `${size} bytes`).toBe(true)
    }
  },
)

test('a masked frame keeps its bytes until the socket has written it, although its memory is reused', () => {
  const waiting: { chunk: Buffer; done: () => void }[] = []
  const socket = new Writable({ write: (chunk: Buffer, _, done) => void waiting.push({ chunk, done }) })
  const memories = new Set<ArrayBufferLike>()
  const send = (n: number) => writeFrame(socket as Socket, -1, [new Uint8Array(100_000).fill(n)])
  for (const n of [0, 1, 2]) send(n)
  for (let n = 0; n < 20; n++) {
    const { chunk, done } = waiting.shift()!
    expect(new Set(chunk.subarray(-100_000))).toEqual(new Set([n ^ 0xff]))
    memories.add(chunk.buffer)
    done()
    send(n + 3)
  }
  expect(memories.size).toBe(3)
})
