// @coppice/vkv/otel: OpenTelemetry spans for the calls of all clients in this process. It needs @opentelemetry/api.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { parseHostPort, type CallEvent } from '@coppice/protocol'
import { SpanKind, SpanStatusCode, trace, type Span } from '@opentelemetry/api'

/** Options of `traceCalls`. */
export interface TraceOptions {
  /** If false, spans have no `coppice.key`. Use it if keys hold personal data or session ids. Default true. */
  readonly keys?: boolean | undefined
}

const [START, END] = ['tracing:coppice:call:start', 'tracing:coppice:call:asyncEnd']
/** The span is kept on the event, so that a call has one span even if a hot reload has called `traceCalls` again. */
const SPAN = Symbol.for('coppice: span')
type Traced = CallEvent & { [SPAN]?: Span | undefined }

/**
 * Records a client span for each call, as a child of the active span, with the global tracer provider. Values, tokens
 * and the messages of errors are never recorded. Returns a function that stops the recording.
 */
export function traceCalls({ keys = true, ...others }: TraceOptions = {}): () => void {
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw new TypeError(`traceCalls: unknown option "${unknown}"; the only option is keys`)
  const onStart = (message: unknown): void => {
    const call = message as Traced
    const server = parseHostPort(call.server ?? '')
    const attributes = {
      'db.system.name': 'coppice',
      'db.operation.name': call.operation,
      'db.namespace': call.group,
      'server.address': server?.host,
      'server.port': server?.port,
      'coppice.key': keys ? call.key : undefined,
    }
    call[SPAN] ??= trace.getTracer('coppice').startSpan(call.operation, { kind: SpanKind.CLIENT, attributes })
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
  subscribe(START, onStart)
  subscribe(END, onEnd)
  return () => {
    unsubscribe(START, onStart)
    unsubscribe(END, onEnd)
  }
}
