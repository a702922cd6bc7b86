// Entry of the coppice command.
import { EXIT } from '@coppice/server/internal/base'
import { flushed, onLostReader } from './base/output.js'
import { run } from './run.js'

onLostReader()
process.exitCode = await run(process.argv)
// Output that nobody takes would keep a process alive that was told to end.
if (process.exitCode === EXIT.interrupted) {
  await flushed()
  process.exit()
}
