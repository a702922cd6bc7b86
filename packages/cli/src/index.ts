// The coppice command as a library for other tools.
export { buildProgram } from './program.ts'
export { run } from './run.ts'
// The other modules of `internal/base` need Node's types, which a user's project may lack.
export { EXIT } from '@coppice/server/internal/exit'
