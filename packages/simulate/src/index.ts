// @coppice/simulate: tests a user-defined machine under crashes, partitions, pauses and upgrades, in simulated time.
import { nodeBytes, nodeText } from '@coppice/runtime'
import { simulateWith, type MachineToSimulate, type Simulated, type SimulateOptions } from '@coppice/sim'

export { FAULTS, SimulationError } from '@coppice/sim'
export type { ClientContext, Fault, MachineToSimulate, Simulated, SimulateOptions } from '@coppice/sim'

/**
 * Runs the production replica code on simulated hosts that crash, pause and lose their connections, and checks every
 * reply against the log. Rejects with a SimulationError for the first seed that finds a fault. A seed always
 * reproduces the same run.
 */
export function simulate<Calls, State = unknown>(
  machine: MachineToSimulate<Calls, State>,
  options: SimulateOptions<Calls, NoInfer<State>>,
): Promise<Simulated> {
  return simulateWith(machine, options, { bytes: nodeBytes, text: nodeText })
}
