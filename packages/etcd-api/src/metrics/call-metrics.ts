// Counts and times the calls of both protocols, under the names of etcd's gRPC metrics. etcd counts a JSON request as the
// gRPC call into which it is translated.
import { Durations, type Millis } from '@coppice/protocol'
import type { Metric } from '@coppice/protocol/internal/helpers'
import { monotonicMs } from '@coppice/runtime'
import type { Method } from '../services/method.ts'

/** The names of gRPC's status codes, by number. */
const CODES = `OK Canceled Unknown InvalidArgument DeadlineExceeded NotFound AlreadyExists PermissionDenied
  ResourceExhausted FailedPrecondition Aborted OutOfRange Unimplemented Internal Unavailable DataLoss
  Unauthenticated`.split(/\s+/)
const BIDIRECTIONAL = new Set(['/etcdserverpb.Watch/Watch', '/etcdserverpb.Lease/LeaseKeepAlive'])

interface Counts {
  started: number
  /** By status code. */
  readonly handled: number[]
  readonly durations: Durations
}

export class CallMetrics {
  readonly #byMethod = new Map<Method, Counts>()

  /** Returns the time that `ended` needs. */
  started(method: Method): Millis {
    if (!this.#byMethod.has(method))
      this.#byMethod.set(method, { started: 0, handled: CODES.map(() => 0), durations: new Durations() })
    this.#byMethod.get(method)!.started++
    return monotonicMs()
  }

  ended(method: Method, startedAt: Millis, code: number): void {
    const { handled, durations } = this.#byMethod.get(method)!
    handled[code]!++
    durations.add(monotonicMs() - startedAt)
  }

  /** A method that has been called has a sample for every code, because a rate misses the first value of a series. */
  get metrics(): Metric[] {
    return [...this.#byMethod].flatMap(([method, { started, handled, durations }]): Metric[] => {
      const [, service, name] = method.name.split('/')
      const type = 'unary' in method ? 'unary' : BIDIRECTIONAL.has(method.name) ? 'bidi_stream' : 'server_stream'
      const labels = { grpc_method: name!, grpc_service: service!, grpc_type: type }
      return [
        {
          type: 'counter',
          name: 'grpc_server_started_total',
          help: 'Number of etcd calls that have begun.',
          values: [[labels, started]],
        },
        {
          type: 'counter',
          name: 'grpc_server_handled_total',
          help: 'Number of etcd calls that have ended, by status.',
          values: handled.map((count, code) => [{ grpc_code: CODES[code]!, ...labels }, count]),
        },
        {
          type: 'histogram',
          name: 'grpc_server_handling_seconds',
          help: 'Duration of etcd calls.',
          durations: durations.counted,
          labels,
        },
      ]
    })
  }
}
