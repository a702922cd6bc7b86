// Loads a user's state machine for a replica. Its module is compiled with all its imports into one file below
// the data directory, so that it outlasts changes to those files. The file of the previous version stays there until
// the group has upgraded, which it does once all its replicas have the new one.
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import {
  canIsolate,
  definitionIn,
  definitionsIn,
  describeIsolated,
  guardCapturedFunctions,
  hostIsolated,
  hostStored,
  isCodeReplaceable,
  storedVersions,
  type AnyDefinition,
} from '@coppice/machine'
import type { MakeMachine } from '@coppice/replica/server'
import { makeDirectory } from '@coppice/runtime'
import { noSpaceCodeOf } from '@coppice/runtime/server'
import { ExitError, EXIT } from '../base/exit.ts'
import { bundlesIn, isArchive, readArchive, storeCode } from './archive.ts'
import { compile, digestOf, withCompiler, type Bundle } from './bundle/compile.ts'
import { changesSince, findStoredBundle, hasRenamedCode, storeBundle } from './bundle/stored.ts'
import { reloadOnSave } from './reload.ts'

/** The module that was compiled last, with its source map. The machine's process loads it whenever it starts. */
const RUNNING = 'running.mjs'

export interface LoadMachineOptions {
  /** Runs the user's code in a process of its own, unless the host or its operator rules that out. */
  readonly isolated?: boolean
  /** Whether the operator's choice of a shared process applies to this machine. */
  readonly mayShare?: boolean
  /** Runs the machine with the checks of development mode. */
  readonly inDevelopment?: boolean
  /** The ids of changes that the operator accepts without a new version. */
  readonly acceptedChanges?: readonly string[] | undefined
  /** Default: a process warning. */
  readonly warn?: (message: string) => void
}

const ISOLATIONS = ['group', 'shared', 'none'] as const
type Isolation = (typeof ISOLATIONS)[number]

/**
 * Returns where the operator wants machines to run: in a process for each group, in one process for all additional
 * groups, or in the server's process. Throws a usage error for any other setting.
 */
function configuredIsolation(): Isolation {
  const setting = process.env['COPPICE_MACHINE_ISOLATION'] || 'group'
  const known = ISOLATIONS.find((each) => each === setting)
  if (known !== undefined) return known
  throw new ExitError(
    EXIT.usage,
    `COPPICE_MACHINE_ISOLATION must be one of ${ISOLATIONS.join(', ')}, not ${JSON.stringify(setting)}`,
  )
}

let lastDescription: Promise<unknown> = Promise.resolve()

/** Starts one process at a time, because a host with a shared process may lack the memory for one per group. */
function describeInTurn(file: string): Promise<Identity> {
  const described = lastDescription.then(() => describeIsolated(file))
  lastDescription = Promise.allSettled([described])
  return described
}

/** Throws a usage error that names the file and what is wrong with it. */
export async function loadMachine(
  file: string,
  dataDir: string,
  options: LoadMachineOptions = {},
): Promise<MakeMachine> {
  const directory = join(dataDir, 'machine')
  makeDirectory(directory)
  const isolation = options.isolated === true && canIsolate() ? configuredIsolation() : 'none'
  const isIsolated = isolation !== 'none'
  const isShared = isolation === 'shared' && options.mayShare === true
  if (!isIsolated) guardCapturedFunctions()
  const inspect = isShared ? describeInTurn : isIsolated ? describeIsolated : loadHere
  const {
    found: newest,
    path,
    ownFiles,
  } = await withCompiler(() => loadNewest(file, directory, inspect, options)).catch((error: Error) => {
    throw new ExitError(EXIT.usage, `--machine ${file}: ${error.message}`)
  })
  const code = { directory: resolve(directory), name: newest.name, deployed: newest.version }
  const older = storedVersions(code).filter((version) => version < newest.version)
  const files = older.map((version) => resolve(directory, `${newest.name}-${version}.mjs`))
  if (isIsolated && options.inDevelopment === true && ownFiles !== undefined) {
    const { warn = (message) => process.emitWarning(message) } = options
    reloadOnSave({ file, ownFiles, running: path, code }, warn).catch((error: Error) =>
      warn(`${file} is no longer watched: ${error.message}`),
    )
  }
  if (isIsolated) return hostIsolated([...files, resolve(path)], options.inDevelopment === true, isShared, code)
  const deployed = newest.definitions!
  const stored = await Promise.all(files.map((each) => definitionIn(each)))
  const machine = hostStored([...stored, deployed.at(-1)!], deployed, code)
  return options.inDevelopment === true ? (machine.inDevelopment ?? machine) : machine
}

let loads = 0

type Identity = Pick<AnyDefinition, 'name' | 'version'> & { readonly definitions?: readonly AnyDefinition[] }

async function loadHere(path: string): Promise<Identity> {
  const definitions = await definitionsIn(path)
  return { ...definitions.at(-1)!, definitions }
}

/** Returns the path of the compiled module, and what `inspect` has found in it. */
async function loadNewest(
  file: string,
  directory: string,
  inspect: (path: string) => Promise<Identity>,
  options: LoadMachineOptions,
): Promise<{ found: Identity; path: string; ownFiles?: readonly string[] }> {
  if (isArchive(file)) {
    const code = readArchive(file)
    storeCode(dirname(directory), code)
    const path = join(directory, bundlesIn(code).at(-1)!)
    return { found: await inspect(path), path }
  }
  // Node caches modules by their path, so each load needs a new file name.
  const temporary = join(directory, `loading-${process.pid}.${++loads}.mjs`)
  const isReplaceable = isCodeReplaceable(directory)
  const bundle = await compile(file, temporary, isReplaceable || !hasRenamedCode(directory))
  // With source maps, stack traces name the files and lines of the user's source code.
  process.setSourceMapsEnabled(true)
  try {
    writeFileSync(temporary, `${bundle.code}\n${bundle.sourceMap}`)
    const found = await inspect(temporary)
    const { name, version } = found
    const stored = join(directory, `${name}-${version}.mjs`)
    if (existsSync(stored) && !isReplaceable) await checkUnchanged(`${name}/${version}`, stored, bundle, options)
    else storeBundle(stored, bundle)
    const path = join(directory, RUNNING)
    if (inspect !== loadHere) renameSync(temporary, path)
    return { found, path, ownFiles: bundle.ownFiles }
  } catch (error) {
    // A restart must work on a full disk. The stored bundle lacks only the source map.
    const path = noSpaceCodeOf(error) === undefined ? undefined : findStoredBundle(directory, bundle)
    if (path === undefined) throw error
    return { found: await inspect(path), path }
  } finally {
    rmSync(temporary, { force: true })
  }
}

/**
 * Checks whether the machine's code has changed although its version has not. Before log format 7, replicas that run
 * different code under one version can diverge. Unless the operator has accepted the change, this throws for the user's
 * own code and warns for dependencies.
 */
async function checkUnchanged(
  label: string,
  stored: string,
  bundle: Bundle,
  { acceptedChanges = [], warn = (message) => process.emitWarning(message) }: LoadMachineOptions,
): Promise<void> {
  const { ownCode, dependencies } = await changesSince(stored, bundle)
  if (!ownCode && dependencies.length === 0) return
  // The id identifies this particular change, so that an `--accept-machine-change` flag that is left in a systemd unit
  // file does not accept later changes.
  const id = `${label}@${digestOf(JSON.stringify([bundle.sources, bundle.dependencies])).slice(0, 12)}`
  const accept = `If the change cannot alter any result, start once with --accept-machine-change ${id}`
  if (acceptedChanges.includes(id)) {
    storeBundle(stored, bundle)
    warn(`the change ${id} was accepted: it replaces the stored code of ${label}`)
  } else if (ownCode)
    throw new Error(
      `the code of ${label} has changed since this server last ran it: raise its version, and define in "upgrade" how the state is migrated. ${accept}`,
    )
  else
    warn(
      `${label} uses dependencies that have changed since this server first ran it: ${dependencies.join(', ')}. ` +
        `Replicas diverge if results differ; in that case raise its version. ${accept}`,
    )
}
