// A machine in an additional group misbehaves beside the key-value store.
import type { Db } from '@coppice/vkv'
import { expect, test } from 'vitest'
import { pause, rounds } from '../../kit/index.mjs'
import { BURST, startMisbehavingMachine } from '../support/misbehaving-machine.ts'

/** Puts keys until `work` has ended, and returns how many it has put. Prints their 99th percentile. */
async function putsDuring(main: Db, name: string, work: Promise<unknown>): Promise<number> {
  const times: number[] = []
  const ended = work.then(() => 'ended')
  do {
    const begun = performance.now()
    await main.kv.put('beat', name)
    times.push(performance.now() - begun)
  } while ((await Promise.race([ended, pause(10)])) !== 'ended')
  const p99 = times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)]!
  process.stdout.write(`  ${name}: ${times.length} puts, p99 ${p99.toFixed(1)} ms\n`)
  return times.length
}

test(
  'the store keeps serving while a machine on the same servers loops, fills its heap or works off a burst',
  BURST,
  async () => {
    const { dev, main, calls } = await startMisbehavingMachine()
    await calls.short()
    await putsDuring(main, 'idle', pause(rounds(200, 5_000)))
    const failure = (name: string) => expect(calls[name]()).rejects.toThrow(name === 'sparse' ? /sparse|list/ : name)
    // A server that ran the call itself could finish at most one put before the call and one after it.
    for (const name of ['loop', 'parse']) expect(await putsDuring(main, name, failure(name))).toBeGreaterThan(3)
    for (const name of ['sparse', 'exit']) await putsDuring(main, name, failure(name))
    const length = rounds(100, 10_000)
    await putsDuring(main, 'burst', Promise.all(Array.from({ length }, () => calls.short())))
    expect(await calls.short()).toBe(length + 2)
    process.stdout.write(`  failovers: ${dev.output.match(/failover/g)?.length ?? 0}\n`)
  },
)
