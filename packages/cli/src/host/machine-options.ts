// The options with which `init`, `join`, `run` and `recover` name the user's state machines. They are kept in machine.json.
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

/** Only flags are stored. The servers read the environment and coppice.json themselves, at every start. */
export function withMachines(host: Machine, { machine, machines }: MachineFlags): Machine {
  if (machine === undefined && machines === undefined) return host
  return {
    ...host,
    ...(machine === undefined ? {} : { machine: resolve(machine) }),
    ...(machines === undefined ? {} : { machines: resolve(machines) }),
  }
}
