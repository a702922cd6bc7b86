// Reads and writes DATA/learned.json, whose content core/learned.ts explains.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { confirmConfigServers } from '@coppice/runtime/internal/helpers'
import * as z from 'zod'
import { messageOf } from '../base/exit.ts'
import { note } from '../base/note.ts'
import { readStateFile, writeStateFile } from '../base/state-file.ts'
import { confirmedOf, type Learned } from '../core/learned.ts'
import { serverSchema, type Machine } from '../core/machine.ts'

export const LEARNED_FILE = 'learned.json'
const schema = z.object({ configServers: z.array(serverSchema), isCandidate: z.boolean().optional() })

export function readLearned(dataDir: string): Learned | undefined {
  return noteFailure(() => readStateFile(join(dataDir, LEARNED_FILE), schema))
}

export function writeLearned(dataDir: string, learned: Learned): void {
  const path = join(dataDir, LEARNED_FILE)
  noteFailure(() => {
    if (!isDeepStrictEqual(readStateFile(path, schema), learned)) writeStateFile(path, learned)
  })
}

/** Tells a stopped server of this host which entries of the list that it is about to be given came from the cluster. */
export function confirmLearned(dataDir: string, machine: Machine, serverId: string): void {
  noteFailure(() => {
    const learned = readStateFile(join(dataDir, LEARNED_FILE), schema)
    confirmConfigServers(join(dataDir, serverId), confirmedOf(machine, learned))
  })
}

/** A full disk or a damaged file must not keep the host from running. */
function noteFailure<T>(work: () => T): T | undefined {
  try {
    return work()
  } catch (error) {
    note(`cannot record which addresses came from the cluster: ${messageOf(error)}`)
    return undefined
  }
}
