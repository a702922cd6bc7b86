// The parts of the simulator that the CLI and `coppice/simulate` use. This entry point leaves out the scenarios and
// mutants, so that they are not part of the program that servers run.
export { checkHistory, HistoryError, parseHistory } from './checker/index.js'
export { EXPECTED_COVERAGE } from './coverage.js'
export { simulateWith, SimulationError } from './own-machine/simulate.js'
export { FAULTS } from './plan.js'
export { runSeed } from './run.js'
