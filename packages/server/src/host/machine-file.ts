// DATA/machine.json describes the servers of a host, as `init` or `join` set them up. Each server has the directory
// DATA/ID, which contains its certificate.
import { join } from 'node:path'
import { readStateFile, writeStateFile } from '../base/state-file.ts'
import { machineSchema, type Machine } from '../core/machine.ts'

export type { Machine, MachineServer } from '../core/machine.ts'

export const MACHINE_FILE = 'machine.json'
/** The stored settings for which machine.json has no field. */
export const HOST_SETTINGS_FILE = 'settings.json'

/** Returns undefined if this is not the directory of a host. Throws if the file is invalid. */
export function readMachine(dataDir: string): Machine | undefined {
  return readStateFile(join(dataDir, MACHINE_FILE), machineSchema)
}

export function writeMachine(dataDir: string, machine: Machine): void {
  writeStateFile(join(dataDir, MACHINE_FILE), machine)
}

/** The directories of this host's servers. Each has a certificate with which an operator can authenticate. */
export function serverDirs(dataDir: string, { configServer, replica }: Machine): string[] {
  return [configServer, replica].map(({ id }) => join(dataDir, id))
}
