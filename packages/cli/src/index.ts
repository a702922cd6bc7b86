// The coppice command as a library for other tools.
export { buildProgram } from './program.js'
export { run } from './run.js'
export { EXIT } from '@coppice/server/internal/base'
