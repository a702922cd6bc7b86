// Runs the coppice command with the arguments of this process, and sets its exit code.
import { EXIT } from '@coppice/server/internal/base'
import { flushed, onLostReader } from './base/output.ts'
import { run } from './run.ts'

export async function runProcess(): Promise<void> {
  onLostReader()
  process.exitCode = await run(process.argv)
  // Exit explicitly after an interruption, because output that nobody reads would keep the process alive.
  if (process.exitCode === EXIT.interrupted) {
    await flushed()
    process.exit()
  }
}
