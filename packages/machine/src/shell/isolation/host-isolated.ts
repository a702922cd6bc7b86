// Creates the state machines of a server, whose user code runs in a process of its own.
import type { StateMachine } from '@coppice/replica'
import type { MakeMachine } from '@coppice/replica/server'
import { nodeBytes, randomSeed } from '@coppice/runtime'
import { sendCalls } from '../send-calls.ts'
import type { StoredCode } from '../stored-code.ts'
import { commonWatchdog } from '../watchdog.ts'
import type { Program } from './frames.ts'
import { describeIn, MachineProcess, startAhead } from './machine-process.ts'
import { machinesIn } from './remote-machine.ts'

const nodeFlags = (): string[] => process.execArgv.filter((flag) => /^--(max[-_].+|stack[-_]size)=/.test(flag))

/** Whether this host can run machines in processes of their own, which needs Node's blocking sockets. */
export function canIsolate(): boolean {
  const { platform, versions, permission } = process as typeof process & { permission?: unknown }
  return platform !== 'win32' && !('bun' in versions) && !('deno' in versions) && permission === undefined
}

/** Returns the name and the version of the machine that a module exports, without loading it into this process. */
export const describeIsolated = (file: string): Promise<{ name: string; version: number }> =>
  describeIn(file, nodeFlags())

/**
 * Returns a factory of state machines that have the versions in these compiled modules, oldest first. With
 * `isShared`, the server runs them in the one process that it has for all such machines.
 */
export function hostIsolated(
  files: readonly string[],
  isDevelopment: boolean,
  isShared = false,
  code?: StoredCode,
): MakeMachine {
  // Invalid settings are reported now, and not by a process that fails to start.
  commonWatchdog()
  const program: Program = {
    files,
    code,
    server: randomSeed(),
    isDevelopment,
    nodeFlags: nodeFlags(),
    hostZone: process.env['TZ'],
  }
  const thread = { module: new URL('./thread-main.ts', import.meta.url).href, data: program, isShared }
  const makerIn = (process: MachineProcess): MakeMachine => machinesIn(process, program, (_pid, wait) => wait())
  const make: MakeMachine = (bytes, report) => makerIn(new MachineProcess())(bytes, report)
  const prepareOne = async (): Promise<StateMachine> =>
    makerIn(new MachineProcess(await startAhead(program)))(nodeBytes, () => undefined)
  return Object.assign(make, { whileLeading: sendCalls, thread, prepareOne })
}
