// The entry point of a thread that runs the cores of groups whose machines are in another process.
import { freeMemory, runCoreThread } from '@coppice/replica/internal/thread'
import { monotonicMs } from '@coppice/runtime'
import type { Program } from './frames.ts'
import { MachineProcess } from './machine-process.ts'
import { machinesIn } from './remote-machine.ts'

const MEASURE_EVERY_MS = 250
let memory = { at: -Infinity, freeBytes: undefined as number | undefined }

function freeBytes(): number | undefined {
  const now = monotonicMs()
  if (now - memory.at > MEASURE_EVERY_MS) memory = { at: now, freeBytes: freeMemory()?.freeBytes }
  return memory.freeBytes
}

// The groups that share this thread also share its process.
const process = new MachineProcess(undefined, freeBytes)
runCoreThread((program: Program, wait) => machinesIn(process, program, wait))
