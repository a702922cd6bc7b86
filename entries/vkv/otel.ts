// @coppice/vkv/otel: OpenTelemetry spans for the calls of all clients in this process. It needs @opentelemetry/api.
export { traceCalls } from '@coppice/vkv/otel'
export type { TraceOptions } from '@coppice/vkv/otel'
