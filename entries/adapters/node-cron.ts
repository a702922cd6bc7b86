// Coppice run coordinator for node-cron: only one process executes each run.
export { CoppiceRunCoordinator } from '../../adapters/node-cron/src/index.ts'
export type { CoppiceRunCoordinatorOptions } from '../../adapters/node-cron/src/index.ts'
