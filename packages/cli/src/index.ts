// The coppice command as a library: what other tools may call.
export { buildProgram } from './program.js'
export { run } from './run.js'
export { EXIT } from '@coppice/server/internal/base'
