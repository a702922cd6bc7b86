// @coppice/vkv/otel: OpenTelemetry spans for the calls and the jobs of all clients in this process. It needs @opentelemetry/api.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { parseHostPort, type AttemptEvent, type AttemptSpan, type CallEvent } from '@coppice/protocol'
import {
  context,
  isSpanContextValid,
  SpanKind,
  SpanStatusCode,
  trace,
  type Attributes,
  type Link,
  type Span,
} from '@opentelemetry/api'

/** Options of `traceCalls`. */
export interface TraceOptions {
  /** If false, spans have no keys, names of queues or ids of jobs. Use it if those hold personal data or session ids. Default true. */
  readonly keys?: boolean | undefined
}

const [START, END] = ['tracing:coppice:call:start', 'tracing:coppice:call:asyncEnd']
const ATTEMPT = 'coppice:attempt'
/** A trace context is stored as: trace id · span id · u8 flags. */
const [SPAN_ID_AT, FLAGS_AT] = [16, 24]
/** The span is kept on the event, so that a call has one span even if a hot reload has called `traceCalls` again. */
const SPAN = Symbol.for('coppice: span')
type Traced = CallEvent & { [SPAN]?: Span | undefined }

/**
 * Records a span for each call, as a child of the active span, with the global tracer provider. Each attempt at a job is a
 * consumer span that begins a trace, and is linked to the call that enqueued the job. Values, tokens and the messages of
 * errors are never recorded. Returns a function that stops the recording.
 */
export function traceCalls({ keys = true, ...others }: TraceOptions = {}): () => void {
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw new TypeError(`traceCalls: unknown option "${unknown}"; the only option is keys`)
  const onStart = (message: unknown): void => {
    const call = message as Traced
    if (call[SPAN] !== undefined) return
    const key = keys ? call.key : undefined
    const attributes = {
      'db.system.name': 'coppice',
      'db.operation.name': call.operation,
      'db.namespace': call.group,
      ...serverAttributes(call.server),
      'coppice.key': key,
      ...(call.isEnqueue && messagingAttributes('send', call.operation, key)),
    }
    const kind = call.isEnqueue ? SpanKind.PRODUCER : SpanKind.CLIENT
    call[SPAN] = trace.getTracer('coppice').startSpan(call.operation, { kind, attributes })
    // Most calls enqueue nothing, and never read it.
    Object.defineProperty(call, 'traceContext', { get: encodedContext.bind(undefined, call[SPAN]) })
  }
  const onEnd = (message: unknown): void => {
    const call = message as Traced
    const { [SPAN]: span, error } = call
    call[SPAN] = undefined
    if (error !== undefined)
      span
        ?.setAttributes({
          'error.type': error.code ?? error.name,
          'db.response.status_code': error.code,
          'coppice.outcome': error.outcome,
        })
        .setStatus({ code: SpanStatusCode.ERROR })
    span?.end()
  }
  const onAttempt = (message: unknown): void => {
    const attempt = message as AttemptEvent
    attempt.span ??= startAttempt(attempt, keys)
  }
  subscribe(ATTEMPT, onAttempt)
  subscribe(START, onStart)
  subscribe(END, onEnd)
  return () => {
    unsubscribe(ATTEMPT, onAttempt)
    unsubscribe(START, onStart)
    unsubscribe(END, onEnd)
  }
}

/** The span follows the semantic conventions for messaging. */
function startAttempt({ queue, id, attempt, group, server, traceContext }: AttemptEvent, keys: boolean): AttemptSpan {
  const attributes = {
    ...messagingAttributes('process', 'process', keys ? queue : undefined),
    'messaging.message.id': keys ? id : undefined,
    'coppice.job.attempt': attempt,
    'db.namespace': group,
    ...serverAttributes(server),
  }
  // The active span is that in which the worker was started, and would collect the jobs of days.
  const options = { kind: SpanKind.CONSUMER, root: true, links: linksTo(traceContext), attributes }
  const span = trace.getTracer('coppice').startSpan(keys ? `process ${queue}` : 'process', options)
  return {
    run: (handler) => context.with(trace.setSpan(context.active(), span), handler),
    fail: (error) => void span.setAttribute('error.type', typeOf(error)).setStatus({ code: SpanStatusCode.ERROR }),
    end: () => span.end(),
  }
}

function typeOf(error: unknown): string {
  const { code, name } = (error ?? {}) as { code?: unknown; name?: unknown }
  return [code, name].find((each) => typeof each === 'string') ?? '_OTHER'
}

function messagingAttributes(type: 'send' | 'process', name: string, queue: string | undefined): Attributes {
  return {
    'messaging.system': 'coppice',
    'messaging.operation.type': type,
    'messaging.operation.name': name,
    'messaging.destination.name': queue,
  }
}

function serverAttributes(address = ''): Attributes {
  const server = parseHostPort(address)
  return { 'server.address': server?.host, 'server.port': server?.port }
}

/** Without a tracer provider, a span has no valid context. */
function encodedContext(span: Span): Uint8Array | undefined {
  const ids = span.spanContext()
  if (!isSpanContextValid(ids)) return undefined
  return Uint8Array.of(...Buffer.from(ids.traceId + ids.spanId, 'hex'), ids.traceFlags)
}

function linksTo(encoded: Uint8Array): Link[] {
  if (encoded.length !== FLAGS_AT + 1) return []
  const hex = (start: number, end: number): string => Buffer.from(encoded.subarray(start, end)).toString('hex')
  const ids = { traceId: hex(0, SPAN_ID_AT), spanId: hex(SPAN_ID_AT, FLAGS_AT), traceFlags: encoded[FLAGS_AT]! }
  return [{ context: { ...ids, isRemote: true } }]
}
