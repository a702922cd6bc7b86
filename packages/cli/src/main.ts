// Entry of the coppice command, when it is not bundled.
import { runProcess } from './run-process.ts'

await runProcess()
