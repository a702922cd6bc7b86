// DATA/learned.json lists the entries of machine.json that came from the cluster, and not from an operator. The list in
// machine.json lags behind the servers' stores. Without this file, a server could take a list that has become outdated
// for the new addresses of a clone (PROTOCOL M4). It also records that the host has asked for a vote.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { confirmConfigServers } from '@coppice/runtime/internal/helpers'
import * as z from 'zod'
import { messageOf } from '../base/exit.js'
import { note } from '../base/note.js'
import { readStateFile, writeStateFile } from '../base/state-file.js'
import { serverSchema, type Machine, type MachineServer } from './machine-file.js'

export const LEARNED_FILE = 'learned.json'
const schema = z.object({ configServers: z.array(serverSchema), isCandidate: z.boolean().optional() })

/**
 * Records which of the host's `known` config servers agree with those that the config service has `reported`, and
 * whether the host is about to ask for a vote.
 */
export function recordLearned(
  dataDir: string,
  known: readonly MachineServer[],
  reported: readonly MachineServer[],
  isCandidate: boolean,
): void {
  const path = join(dataDir, LEARNED_FILE)
  const learned = { configServers: common(known, reported), ...(isCandidate && { isCandidate }) }
  noteFailure(() => {
    if (!isDeepStrictEqual(readStateFile(path, schema), learned)) writeStateFile(path, learned)
  })
}

/**
 * Adds the host's own config server to its list, if the host stopped between its request for a vote and the next update
 * of machine.json. The vote may have been granted, and the cluster may need it to tell the host so.
 */
export function withCandidate(dataDir: string, machine: Machine): Machine {
  const { configServer, configServers } = machine
  let isCandidate = false
  noteFailure(() => (isCandidate = readStateFile(join(dataDir, LEARNED_FILE), schema)?.isCandidate === true))
  return isCandidate && configServers.every(({ id }) => id !== configServer.id)
    ? { ...machine, configServers: [...configServers, configServer] }
    : machine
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
