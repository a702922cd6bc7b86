// The coppice command as a library for other tools.
export { buildProgram } from './program.js'
export { run } from './run.js'
// The other modules of `internal/base` need Node's types, which a user's project may lack.
export { EXIT } from '@coppice/server/internal/exit'
