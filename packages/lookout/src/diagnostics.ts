// The released name of `@coppice/monitoring/diagnostics`.
export * from '@coppice/monitoring/diagnostics'
