// The spans of jobs. Those of other calls are tested in client/toolkit.isolated.test.ts.
import { startEmbedded } from '@coppice/embedded'
import { traceCalls } from '@coppice/vkv/otel'
import { SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { inspect } from 'node:util'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'

const exporter = new InMemorySpanExporter()
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
const cluster = await startEmbedded({ replicas: 1 })
const db = await cluster.connect({ timeout: '60s' })
const QUIET = { onError: () => undefined }
const named = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name)
const linkOf = ({ links }: ReturnType<typeof named>[number]) => links.map(({ context }) => context.spanId).join()
beforeEach(() => exporter.reset())
afterAll(() => cluster.close())

test('each attempt is a consumer span that begins a trace, contains its calls, and is linked to its enqueue', async () => {
  onTestFinished(traceCalls())
  onTestFinished(traceCalls())
  const queue = db.queue('mail', { backoff: 0 })
  await queue.enqueue('SECRET', { id: 'welcome' })
  await using _worker = trace.getTracer('app').startActiveSpan('start', () =>
    queue.work(async ({ attempt }) => {
      await db.kv.has('key')
      if (attempt === 1) throw new RangeError('SECRET')
    }, QUIET),
  )
  await expect.poll(() => named('process mail').length).toBe(2)
  const [enqueue] = named('enqueue')
  const messaging = { 'messaging.system': 'coppice', 'messaging.destination.name': 'mail' }
  expect(enqueue).toMatchObject({ kind: SpanKind.PRODUCER, attributes: { ...messaging, 'coppice.key': 'mail' } })
  const attempts = named('process mail')
  for (const [i, span] of attempts.entries()) {
    expect(span).toMatchObject({
      kind: SpanKind.CONSUMER,
      parentSpanContext: undefined,
      links: [{ context: { traceId: enqueue!.spanContext().traceId, spanId: enqueue!.spanContext().spanId } }],
      attributes: { ...messaging, 'messaging.operation.type': 'process', 'messaging.message.id': 'welcome' },
    })
    expect(named('has')[i]!.parentSpanContext).toEqual(span.spanContext())
  }
  expect(attempts.map(({ status, attributes }) => [status.code, attributes['error.type']])).toEqual([
    [SpanStatusCode.ERROR, 'RangeError'],
    [SpanStatusCode.UNSET, undefined],
  ])
  expect(inspect(exporter.getFinishedSpans(), { depth: 5 })).not.toContain('SECRET')
})

test('a job is linked to the transaction that has enqueued it, and has no link if that was not traced', async () => {
  const queue = db.queue('steps')
  await queue.enqueue('', { id: 'untraced' })
  onTestFinished(traceCalls())
  await db.kv.txn().enqueue(queue, '', { id: 'txn' }).commit()
  await db.kv.transact((t) => t.enqueue(queue, '', { id: 'transact' }))
  await queue.cancel('none')
  const calls = exporter.getFinishedSpans()
  for (const { attributes } of calls) expect([undefined, 'steps']).toContain(attributes['coppice.key'])
  await using _worker = queue.work(() => undefined, { concurrency: 1 })
  await expect.poll(() => named('process steps').length).toBe(3)
  const linked = named('process steps').map((span) => calls.find((call) => call.spanContext().spanId === linkOf(span)))
  expect(linked.map((call) => call?.name)).toEqual([undefined, 'txn', expect.stringMatching(/txn|transact/)])
})

test('an idempotency key holds across traces, and without them', async () => {
  const enqueue = () => db.queue('once').enqueue('', { idempotencyKey: 'once' })
  const stop = traceCalls()
  const ids = [await enqueue(), await enqueue()]
  stop()
  expect(new Set([...ids, await enqueue()]).size).toBe(1)
})

test('the span of a handler that hangs ends at its timeout, and has no names without keys', async () => {
  onTestFinished(traceCalls({ keys: false }))
  const queue = db.queue('SECRET', { attempts: 1 })
  await queue.enqueue('', { id: 'SECRET' })
  const hang = Promise.withResolvers<void>()
  await using _worker = queue.work(() => hang.promise, { timeout: 20, ...QUIET })
  await expect.poll(() => named('process').map(({ attributes }) => attributes['error.type'])).toEqual(['TIMEOUT'])
  hang.resolve()
  expect(inspect(exporter.getFinishedSpans(), { depth: 5 })).not.toContain('SECRET')
})
