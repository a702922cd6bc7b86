// DATA/learned.json lists the entries of machine.json that came from the cluster, and not from an operator. The list in
// machine.json lags behind the servers' stores. Without this file, a server could take a list that has become outdated
// for the new addresses of a clone (PROTOCOL M4). Releases before 0.7.0 ignore the file.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { confirmConfigServers } from '@coppice/runtime/internal/helpers'
import * as z from 'zod'
import { messageOf } from '../base/exit.js'
import { note } from '../base/note.js'
import { readStateFile, writeStateFile } from '../base/state-file.js'
import { serverSchema, type Machine, type MachineServer } from './machine-file.js'

export const LEARNED_FILE = 'learned.json'
const schema = z.object({ configServers: z.array(serverSchema) })

/** Records which of the host's `known` config servers agree with those that the config service has `reported`. */
export function recordLearned(
  dataDir: string,
  known: readonly MachineServer[],
  reported: readonly MachineServer[],
): void {
  const path = join(dataDir, LEARNED_FILE)
  const learned = { configServers: common(known, reported) }
  noteFailure(() => {
    if (!isDeepStrictEqual(readStateFile(path, schema), learned)) writeStateFile(path, learned)
  })
}

/** Tells a stopped server of this host which entries of the list that it is about to be given came from the cluster. */
export function confirmLearned(dataDir: string, { configServers }: Machine, serverId: string): void {
  noteFailure(() => {
    const learned = readStateFile(join(dataDir, LEARNED_FILE), schema)?.configServers ?? []
    confirmConfigServers(join(dataDir, serverId), common(configServers, learned))
  })
}

function common(list: readonly MachineServer[], other: readonly MachineServer[]): MachineServer[] {
  return list.filter(({ id, address }) => other.some((each) => each.id === id && each.address === address))
}

/** A full disk or a damaged file must not keep the host from running. */
function noteFailure(work: () => void): void {
  try {
    work()
  } catch (error) {
    note(`cannot record which addresses came from the cluster: ${messageOf(error)}`)
  }
}
