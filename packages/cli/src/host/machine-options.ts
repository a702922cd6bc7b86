// The options with which `init`, `join`, `run` and `recover` specify the user's state machines. The options' values are
// saved in machine.json.
import { resolve } from 'node:path'
import type { Machine } from '@coppice/server/internal/host'
import type { Command } from 'commander'

export interface MachineFlags {
  readonly machine?: string
  readonly machines?: string
}

export function addMachineOptions(command: Command): Command {
  return command
    .option('--machine <file>', 'the module of a state machine that replaces the key-value store in group main')
    .option('--machines <dir>', 'the directory with the state machines of additional groups')
}

/**
 * Returns the host's description with the values of --machine and --machines. Values from the environment and
 * coppice.json are not stored, because the servers read those sources at every start.
 */
export function withMachines(host: Machine, { machine, machines }: MachineFlags): Machine {
  if (machine === undefined && machines === undefined) return host
  return {
    ...host,
    ...(machine === undefined ? {} : { machine: resolve(machine) }),
    ...(machines === undefined ? {} : { machines: resolve(machines) }),
  }
}
