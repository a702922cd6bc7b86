// Tests a user-defined machine under crashes, partitions, pauses and upgrades, in simulated time.
export { FAULTS, simulate, SimulationError } from '@coppice/simulate'
export type { ClientContext, Fault, MachineToSimulate, Simulated, SimulateOptions } from '@coppice/simulate'
