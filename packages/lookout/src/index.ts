// The released name of `@coppice/monitoring`.
export * from '@coppice/monitoring'
