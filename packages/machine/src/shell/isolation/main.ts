// The program of a machine's process. It loads the user's modules and answers one server until that server is gone.
// The process returns to the event loop only to load a module, so nothing else delays or interrupts its requests.
import { existsSync } from 'node:fs'
import type { AnyDefinition } from '../../core/definition.ts'
import { textOf } from '../../core/failure.ts'
import { definitionsIn } from '../definition-in.ts'
import { showInDev } from '../dev-output.ts'
import { guardCapturedFunctions } from '../guard.ts'
import { Channel, CHANNEL_FD, NO_BODY, type Addressed, type OpenFailure, type Program } from './frames.ts'
import { writeOutputSynchronously } from './output.ts'
import { MachineServer, useTimeZone } from './serve.ts'
import { TaskLimits } from './task-limits.ts'

/** The CPU time for loading the modules and building the initial state. */
const OPEN_LIMIT_MS = 120_000

/** Whether the running code runs on this replica only, unlike a module that is loading. */
let isOriginal = false
const channel = new Channel(CHANNEL_FD)
// With source maps, stack traces name the files and lines of the user's source code.
process.setSourceMapsEnabled(true)
writeOutputSynchronously((bytes) => isOriginal && showInDev({ text: Buffer.from(bytes).toString() }))
guardCapturedFunctions()
void serve().then(() => process.exit())

async function serve(): Promise<void> {
  // A signal to the process group is meant for the server, which needs this process while it shuts down.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined)
  const limits = new TaskLimits(channel)
  const servers = new Map<number, MachineServer>()
  for (let request = channel.read<Addressed>(); request !== undefined; request = channel.read()) {
    const { machine, method, closed = [], replayed } = request.head
    isOriginal = replayed === undefined && method.name !== 'open' && method.name !== 'enable'
    for (const each of closed) {
      servers.get(each)?.close()
      servers.delete(each)
    }
    if (method.name === 'open' && !servers.has(machine)) {
      const opened = await open(machine, method.program, limits)
      if (!(opened instanceof MachineServer)) {
        channel.write(opened, NO_BODY)
        continue
      }
      servers.set(machine, opened)
    }
    const { head, body } = servers.get(machine)!.answer(request)
    if (isOriginal) for (const report of head.reports) showInDev({ text: `${report}\n` })
    channel.write(head, body)
  }
}

async function open(machine: number, program: Program, limits: TaskLimits): Promise<MachineServer | OpenFailure> {
  useTimeZone('UTC')
  limits.beginRequest({})
  limits.begin(undefined, 0, OPEN_LIMIT_MS, true)
  try {
    const modules: (readonly AnyDefinition[])[] = []
    const files = [...program.files.slice(0, -1).filter(existsSync), program.files.at(-1)!]
    for (const file of files) modules.push(await definitionsIn(file, machine - 1))
    limits.awaitThread()
    return new MachineServer(
      { stored: modules.map((each) => each.at(-1)!), deployed: modules.at(-1)! },
      program,
      limits,
    )
  } catch (thrown) {
    return { problem: textOf(thrown, 'stack') ?? 'it threw a value that is not an Error' }
  } finally {
    limits.end()
  }
}
