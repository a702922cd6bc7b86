// Entry of the coppice command.
import { EXIT } from '@coppice/server/internal/base'
import { flushed, onLostReader } from './base/output.js'
import { run } from './run.js'

onLostReader()
process.exitCode = await run(process.argv)
// Unread output would keep an interrupted process alive.
if (process.exitCode === EXIT.interrupted) {
  await flushed()
  process.exit()
}
