// Creates the state machines that replicas host from machine definitions.
import type { BytesPort } from '@coppice/protocol'
import type { StateMachine } from '@coppice/replica'
import type { MakeMachine } from '@coppice/replica/server'
import type { AnyDefinition } from '../core/definition.ts'
import { DefinedMachine } from '../core/machine.ts'
import type { Watchdog } from '../core/ports.ts'
import { identifyFiles, identifyFunctions } from './code-identity.ts'
import { secureRandom } from './entropy.ts'
import { guard } from './guard.ts'
import { sendCalls } from './send-calls.ts'
import { retainCode, type StoredCode } from './stored-code.ts'
import { newWatchdog } from './watchdog.ts'

/** Returns a factory of state machines that have these versions, oldest first. */
export function hostVersions(
  versions: readonly AnyDefinition[],
): Pick<MakeMachine, 'whileLeading' | 'inDevelopment'> &
  ((bytes: BytesPort, report?: (message: string) => void) => StateMachine) {
  return hostStored(versions, versions, undefined)
}

/** Like `hostVersions`, for a server. See `Definitions` for the two lists. */
export function hostStored(
  versions: readonly AnyDefinition[],
  deployed: readonly AnyDefinition[],
  code: StoredCode | undefined,
): ReturnType<typeof hostVersions> {
  let shared: Watchdog | undefined
  const factory = (isDevelopment: boolean, isSimulation: boolean, from = 0) => {
    const make = (bytes: BytesPort, report = warn): StateMachine => {
      const watchdog = isSimulation ? undefined : (shared ??= newWatchdog())
      const random = isSimulation ? undefined : secureRandom
      const retain = code && ((version?: string) => retainCode(code, version, report))
      const identify = code === undefined ? identifyFunctions(deployed.at(-1)!) : identifyFiles(code)
      const ports = { bytes, guard, watchdog, report, random, isDevelopment, isSimulation, retain, identify }
      return new DefinedMachine(versions.slice(from), ports, deployed.slice(from))
    }
    return Object.assign(make, { whileLeading: sendCalls })
  }
  // `simulate` uses `inSimulation` and `onNewServer`.
  return Object.assign(factory(false, false), {
    inDevelopment: factory(true, false),
    inSimulation: factory(true, true),
    onNewServer: factory(true, true, -1),
  })
}

function warn(message: string): void {
  process.emitWarning(message)
}
