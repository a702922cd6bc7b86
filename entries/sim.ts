// The deterministic simulator and the linearizability checker. The package is pure, and gets native helpers through
// SimPorts.
export { checkHistory, EXPECTED_COVERAGE, FAULTS, parseHistory, runSeed, SimulationError } from '@coppice/sim'
export type {
  Budget,
  CheckOptions,
  CheckResult,
  ClientContext,
  Coverage,
  CoverageName,
  Fault,
  HistoryFunction,
  Json,
  MachineToSimulate,
  Operation,
  PassMode,
  Plan,
  RunOptions,
  RunResult,
  SimPorts,
  Simulated,
  SimulateOptions,
} from '@coppice/sim'
