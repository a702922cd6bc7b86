// Logs, signals and the ends of a turn.
import { systemClock } from '@coppice/runtime'
import { createLogger, onShutdownSignals } from '@coppice/runtime/server'
import { expect, test } from 'vitest'
import { afterTurn } from '../../../packages/runtime/src/process/time/turn.ts'

test('the logger never writes bytes, and cuts long text', () => {
  const lines: string[] = []
  const logger = createLogger({ id: 'r1', role: 'replica', group: 'main', write: (line) => lines.push(line) })
  logger.event('sealed', {
    epoch: 3,
    value: new Uint8Array(5),
    nested: { key: Buffer.from('secret') },
    long: 'x'.repeat(900),
  })
  const line = JSON.parse(lines[0]!) as Record<string, unknown>
  expect(line).toMatchObject({
    level: 'info',
    id: 'r1',
    role: 'replica',
    group: 'main',
    event: 'sealed',
    epoch: 3,
    value: '5 bytes',
  })
  expect(line['nested']).toEqual({ key: '6 bytes' })
  expect((line['long'] as string).length).toBeLessThan(600)
  expect(lines[0]).not.toContain('secret')
})

test('a log line has no key twice, and its id is that of the process', () => {
  const lines: string[] = []
  const logger = createLogger({ id: 'r1', role: 'replica', group: 'main', write: (line) => lines.push(line) })
  const fields = { id: 'r2', group: 'main', role: 'backup', pid: 0, level: 1, time: 2, msg: 'm', event: 'e', epoch: 3 }
  logger.event('memberSuspected', fields)
  logger.warn('text', fields)
  expect(lines).toHaveLength(2)
  for (const line of lines) {
    const parsed = JSON.parse(line) as object
    expect(`${JSON.stringify(parsed)}\n`).toBe(line)
    expect(parsed).toMatchObject({ id: 'r1', subjectId: 'r2', group: 'main', role: 'replica', level: 'warn', epoch: 3 })
    expect(parsed).not.toHaveProperty('subjectGroup')
  }
})

test('events that need attention are warnings, and the level filters the others', () => {
  const lines: string[] = []
  const logger = createLogger({ id: 'r1', role: 'replica', level: 'warn', write: (line) => lines.push(line) })
  logger.event('sealed', {})
  logger.event('diskLow', {})
  logger.event('historyLost', {})
  expect(lines.map((line) => (JSON.parse(line) as { event: string }).event)).toEqual(['diskLow', 'historyLost'])
})

test('the first signal starts an orderly stop, and the second exits at once', async () => {
  const codes: number[] = []
  let finish = () => {}
  let onBothPrinted = () => {}
  const exited = new Promise<void>((resolve) => (onBothPrinted = resolve))
  const exit = (code: number) => {
    if (codes.push(code) === 2) onBothPrinted()
  }
  const off = onShutdownSignals(() => new Promise((done) => (finish = done)), { exit, echoMs: 0 })
  process.emit('SIGTERM')
  process.emit('SIGINT')
  finish()
  await exited
  off()
  expect(codes).toEqual([130, 0])
})

test('an immediate repetition of a signal does not count as a second signal', async () => {
  const codes: number[] = []
  let finish = () => {}
  let onPrinted = () => {}
  const exited = new Promise<void>((resolve) => (onPrinted = resolve))
  const exit = (code: number) => {
    codes.push(code)
    onPrinted()
  }
  const off = onShutdownSignals(() => new Promise((done) => (finish = done)), { exit, echoMs: 60_000 })
  process.emit('SIGINT')
  process.emit('SIGINT')
  finish()
  await exited
  off()
  expect(codes).toEqual([0])
})

test('the end of a turn closes batches before it uncorks the sockets', async () => {
  const order: string[] = []
  await new Promise<void>((resolve) => {
    afterTurn(() => order.push('uncork'))
    systemClock.endOfTurn(() => {
      order.push('flush')
      // What the flush sends is uncorked in the same turn.
      afterTurn(() => order.push('uncork of the flush'))
      systemClock.endOfTurn(() => {
        order.push('next turn')
        resolve()
      })
    })
  })
  expect(order).toEqual(['flush', 'uncork', 'uncork of the flush', 'next turn'])
})
