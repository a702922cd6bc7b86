// What clients of one's own machines were answered, judged by the committed log.
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { judge, Truth } from '../../../packages/sim/src/own-machine/judge.ts'
import { Record } from '../../../packages/sim/src/own-machine/recorded-clerk.ts'

/** It counts its entries, and every query asks for the count. */
function counter() {
  let count = 0
  const write = (out: Writer): void => out.raw(Uint8Array.of(count))
  const looks: number[] = []
  const machine = {
    apply: (...[, , , , , out]: [number, number, Uint8Array, number, number, Writer]) => {
      count++
      write(out)
    },
    read: (_: Uint8Array, __: number, ___: number, out: Writer) => {
      looks.push(count)
      write(out)
      return count
    },
  }
  return { machine: machine as never, looks }
}

/** `story`: tells what was called and answered; commands enter the log in the order of `log`. */
function judged(
  log: string,
  story: (calls: { begin(asked: string): void; end(asked: string, count: number): void }) => void,
) {
  const record = new Record(() => undefined)
  const open = new Map()
  story({
    begin: (asked) => open.set(asked, record.begin('app1', asked === asked.toUpperCase() ? 'query' : 'command', asked)),
    end: (asked, count) => record.end(open.get(asked), String.fromCharCode(count)),
  })
  const { machine, looks } = counter()
  const truth = new Truth(machine, record.calls, nodeBytes, () => undefined)
  for (const [i, asked] of [...log].entries())
    truth.listening.apply(i + 1, 0, Buffer.from(asked), 0, 1, new Writer(), { change: () => undefined })
  judge(record.calls, truth, ({ asked }) => asked)
  return looks
}

test('a query may see commands in flight, and is compared only with those states', () => {
  const log = 'abcdefgh'
  for (const count of [2, 3, 4]) {
    const looks = judged(log, ({ begin, end }) => {
      for (const [i, asked] of [...'ab'].entries()) {
        begin(asked)
        end(asked, i + 1)
      }
      begin('c')
      begin('Q')
      begin('d')
      end('Q', count)
      end('c', 3)
      end('d', 4)
      for (const [i, asked] of [...'efgh'].entries()) {
        begin(asked)
        end(asked, i + 5)
      }
    })
    expect(looks).toEqual([2, 3, 4, 5])
  }
})

test('a query that saw too little or the future is reported', () => {
  const seen = (count: number) => () =>
    judged('ab', ({ begin, end }) => {
      begin('a')
      end('a', 1)
      begin('Q')
      end('Q', count)
      begin('b')
    })
  seen(1)()
  expect(seen(0)).toThrow('Q was never so')
  expect(seen(2)).toThrow('Q saw what was asked for only later, at index 2')
})
