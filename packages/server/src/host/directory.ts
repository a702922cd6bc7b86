// The data directory of a host, locked by the one command that sets it up or runs it.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '@coppice/protocol'
import { fenceOf, type DataDirLock } from '@coppice/runtime/server'
import type { FencedHost } from '../backup/recover/stranded-writes.ts'
import { ExitError, EXIT } from '../base/exit.ts'
import { note } from '../base/note.ts'
import { shellWord } from '../base/shell-word.ts'
import { LEARNED_FILE } from './learned-servers.ts'
import { HOST_SETTINGS_FILE, MACHINE_FILE, readMachine, serverDirs, type Machine } from './machine-file.ts'

/** Every server that has ever run has this file in its directory. */
const LOCK_FILE = 'LOCK'
/** The interval between two attempts to report stranded writes doubles from the first to the second value, in ms. */
const FIRST_REPORT_MS = 1_000
const MAX_REPORT_MS = 20_000

/**
 * Locks a directory that holds the directories of servers, and closes it to other users, together with those
 * directories and the entries in `own`. All that this process and its servers create afterwards is private too.
 */
export async function lockHostDirectory(dataDir: string, what: string, own: readonly string[]): Promise<DataDirLock> {
  const { lockDataDir } = await import('@coppice/runtime/lock')
  const lock = await lockDataDir(dataDir, what, (name) => own.includes(name) || isServerDirectory(join(dataDir, name)))
  // Each server watches its own directory.
  lock.stopWatching()
  process.umask(0o077)
  return lock
}

/**
 * Runs `work` with the directory locked. `what` describes this command to any other process that finds the directory
 * locked.
 */
export async function withDirectory(dataDir: string, what: string, work: () => Promise<void>): Promise<void> {
  const lock = await lockHostDirectory(dataDir, what, [MACHINE_FILE, HOST_SETTINGS_FILE, LEARNED_FILE])
  try {
    await work()
  } finally {
    lock.release()
  }
}

/**
 * Returns the reason why a fence, such as one from a restore or recovery, forbids the host's servers to start. Returns
 * undefined if there is no fence.
 */
export function fenceOfHost(dataDir: string, machine: Machine): string | undefined {
  return serverDirs(dataDir, machine).map(fenceOf).find(Boolean)
}

/** Describes the directory of a host or, without `machine`, of a replica that was started on its own. */
export function fencedHostOf(dataDir: string, machine: Machine | undefined): FencedHost {
  const dataWord = shellWord(dataDir)
  if (machine === undefined) return { replicaDir: dataDir, dataWord }
  const { configServer, replica } = machine
  return {
    configDir: join(dataDir, configServer.id),
    replicaDir: join(dataDir, replica.id),
    address: replica.address,
    dataWord,
  }
}

/** The refusal to run a fenced host. */
export class FencedError extends ExitError {
  readonly #host: FencedHost
  readonly #reportAgain: (() => Promise<boolean>) | undefined

  constructor(code: ExitError['exitCode'], message: string, host: FencedHost, reportAgain?: () => Promise<boolean>) {
    super(code, message)
    this.#host = host
    this.#reportAgain = reportAgain
  }

  /** Resolves when the successor knows of the stranded writes, or an operator has moved or recovered the directory. */
  async untilReported(): Promise<void> {
    if (this.#reportAgain === undefined) return
    note(`${this.message}. The servers have stopped; this process ends when it has told the new cluster`)
    for (let round = 0; fenceIn(this.#host) !== undefined && !(await this.#reportAgain()); round++)
      await sleep(backoffMs(round, FIRST_REPORT_MS, MAX_REPORT_MS))
  }
}

function fenceIn({ replicaDir, configDir = replicaDir }: FencedHost): string | undefined {
  return fenceOf(replicaDir) ?? fenceOf(configDir)
}

/**
 * Throws a FencedError with `code` if the stopped host is fenced. The message says which writes only this host has, and the
 * successor is told about them.
 */
export async function refuseFencedHost(host: FencedHost, code: ExitError['exitCode']): Promise<void> {
  const fence = fenceIn(host)
  if (fence === undefined) return
  const explanation = await (await import('../backup/recover/stranded-writes.ts')).explainFence(host)
  const message =
    explanation === undefined ? fence : [explanation.cause, explanation.effect, explanation.next].join('. ')
  throw new FencedError(code, message, host, explanation?.reportAgain)
}

/** Throws if the host is already set up. */
export function refuseSecondSetup(dataDir: string): void {
  const machine = readMachine(dataDir)
  if (machine === undefined) return
  const fence = fenceOfHost(dataDir, machine)
  if (fence !== undefined) throw new ExitError(EXIT.conditionNotMet, `this host is already set up, and ${fence}`)
  const { configServer, replica } = machine
  throw new ExitError(
    EXIT.conditionNotMet,
    `this host is already set up, as ${configServer.id} and ${replica.id}: start it with "coppice run". ` +
      `To set up another cluster, choose another directory with --data. To start afresh in this place, first rename ${dataDir}, which keeps its data`,
  )
}

/** Refuses a directory that holds the data of other servers. */
export function refuseUsed(dataDir: string): void {
  const id = entriesOf(dataDir).find((name) => isServerDirectory(join(dataDir, name)))
  if (id === undefined) return
  throw new ExitError(
    EXIT.conditionNotMet,
    `${join(dataDir, id)} already holds the data of a server: choose another directory with --data, or secure that server's cluster with "coppice secure"`,
  )
}

function isServerDirectory(dir: string): boolean {
  return entriesOf(dir).includes(LOCK_FILE)
}

function entriesOf(dir: string): readonly string[] {
  try {
    return readdirSync(dir)
  } catch {
    // The path does not exist yet, or is a file.
    return []
  }
}

/** Describes the directory of a host, or of a replica that was started on its own. */
export function fencedHostIn(dataDir: string): FencedHost {
  return fencedHostOf(dataDir, readMachine(dataDir))
}
