// coppice kv export: writes keys into a file of JSON lines, or as files below a directory. Only the owner can read
// either. Keys are untrusted, so they must not resolve to paths outside the directory.
import { closeSync, lstatSync, mkdirSync, openSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import type { KeyRecord } from '@coppice/vkv/internal'
import { interruptible } from '../base/interruption.ts'
import { endWithReader, note, Progress } from '../base/output.ts'
import { Transfer } from './transfer.ts'
import { TreeDigest } from './tree-digest.ts'
import { under, UNFINISHED_MARK } from './walk.ts'

export interface ExportOptions {
  /** A directory, a file of lines, or - for stdout. */
  readonly path: string
  readonly prefix: string
  readonly json: boolean
}

/** The keys to export, in byte order. */
export type Pages = AsyncIterable<readonly KeyRecord[]>

/** Fills the destination, and resolves with the exit code. `queues` are those under the prefix, which it cannot hold. */
export type Export = (pages: Pages, queues: readonly Uint8Array[]) => Promise<number>

const SLASH = 0x2f

/**
 * How long files are written synchronously before the export yields to the event loop, which serves the connection to
 * the cluster.
 */
const TURN_MS = 20

/** Checks the destination, and changes nothing. */
export function prepareExport(options: ExportOptions): Export {
  const { path } = options
  const isLines = path === '-' || /\.(jsonl|ndjson|json)$/i.test(path)
  const taken = path === '-' ? undefined : problemOfDestination(path, isLines)
  if (taken !== undefined)
    throw new ExitError(EXIT.conditionNotMet, `${path} ${taken}; choose another name, or remove it`)
  return (pages, queues) => {
    const transfer = new Transfer(isLines ? 'keys' : 'files')
    for (const name of queues) transfer.leave(name, 'a queue; only a backup holds its jobs')
    return (isLines ? exportLines : exportTree)(pages, transfer, options)
  }
}

function problemOfDestination(path: string, isLines: boolean): string | undefined {
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return undefined
    if (isLines || !statSync(path).isDirectory()) return 'exists'
    return readdirSync(path).some((name) => name !== 'lost+found') ? 'is not empty' : undefined
  } catch (error) {
    throw new ExitError(EXIT.error, `${path} cannot be created: ${messageOf(error)}`)
  }
}

/** The file gets its name only when it is complete. */
async function exportLines(pages: Pages, transfer: Transfer, { path, json }: ExportOptions): Promise<number> {
  const { exportLine, FIRST_EXPORT_LINE, lastExportLine, targetAt } = await import('@coppice/server/internal/backup')
  const [progress, isPiped] = [new Progress('export'), path === '-']
  if (isPiped) endWithReader()
  async function* parts(signal: AbortSignal): AsyncGenerator<Uint8Array> {
    yield Buffer.from(FIRST_EXPORT_LINE)
    for await (const page of pages) {
      signal.throwIfAborted()
      transfer.count += page.length
      for (const { value } of page) transfer.bytes += value.length
      if (!isPiped) transfer.show(progress)
      yield Buffer.from(page.map((record) => exportLine(record)).join(''))
    }
    yield Buffer.from(lastExportLine(transfer.count))
  }
  const target = targetAt(isPiped ? path : resolve(path))
  await interruptible((signal) => target.write(parts(signal), signal)).finally(() => progress.clear())
  return transfer.report(json, 'exported', { isPiped })
}

async function exportTree(
  pages: Pages,
  transfer: Transfer,
  { path: dir, prefix, json }: ExportOptions,
): Promise<number> {
  const { makeDirectory } = await import('@coppice/runtime')
  const mark = join(dir, UNFINISHED_MARK)
  try {
    makeDirectory(dir, 0o700)
    writeFileSync(mark, '', { flag: 'wx', mode: 0o600 })
  } catch (error) {
    throw new ExitError(EXIT.error, `${dir} cannot be created: ${messageOf(error)}`)
  }
  const folders = new Folders(dir)
  const digest = new TreeDigest()
  const progress = new Progress('export')
  const prefixBytes = Buffer.byteLength(prefix)
  let begun = performance.now()
  let lacksKeys = false
  try {
    for await (const page of pages)
      for (const record of page) {
        const { key, value } = record
        const path = Buffer.from(key.buffer, key.byteOffset, key.byteLength).subarray(prefixBytes)
        const problem = lossInFile(record) ?? pathProblem(path) ?? folders.write(path, value)
        lacksKeys ||= problem !== undefined
        if (problem === undefined) {
          transfer.count++
          transfer.bytes += value.length
          // Keys arrive in byte order, so their paths are in the order that the digest needs.
          digest.next(path, value)
        } else transfer.leave(path, problem)
        if (performance.now() - begun < TURN_MS) continue
        transfer.show(progress)
        await turn()
        begun = performance.now()
      }
  } finally {
    progress.clear()
  }
  rmSync(mark)
  const code = transfer.report(json, 'exported', { digest: digest.hex() })
  if (lacksKeys && !json) note('an export to FILE.jsonl holds every key')
  return code
}

/** An import of the file would make such a key permanent, or an ordinary one. */
function lossInFile({ ttlMs, session, mergeable }: KeyRecord): string | undefined {
  const lost = session !== undefined ? 'session' : ttlMs !== undefined ? 'ttl' : mergeable && 'mergeable type'
  return lost && `a file cannot hold the key's ${lost}`
}

/** Why a key cannot be a path below a directory; undefined when it can. */
export function pathProblem(path: Uint8Array): string | undefined {
  const text = Buffer.from(path).toString('latin1')
  if (text === '') return 'the key is an empty path'
  if (text.startsWith('/')) return 'the key is an absolute path'
  if (text.includes('\0')) return 'there is a zero byte in the path'
  if (sep === '\\' && /[\\:]/.test(text)) return 'the path contains a character that this system does not allow'
  for (const part of text.split('/')) {
    if (part === '..') return 'the path leads out of the directory'
    if (part === '') return 'the path has an empty part'
    if (part === '.') return 'the path has a part "."'
  }
  return undefined
}

/**
 * Fills an empty directory. Every file and folder must be new, so no link is followed, and two keys do not become one on
 * a file system that ignores case. The calls are synchronous, because a round trip to the thread pool takes longer than
 * writing a small file.
 */
class Folders {
  readonly #dir: string
  /** The folders that have been tried, by their paths as latin1 strings, with the reason if one could not be created. */
  readonly #tried = new Map<string, string | undefined>()

  constructor(dir: string) {
    this.#dir = dir
  }

  /** Returns an error message, or undefined if the file was written. */
  write(path: Buffer, content: Uint8Array): string | undefined {
    const slash = path.lastIndexOf(SLASH)
    const problem = slash < 0 ? undefined : this.#folder(path.toString('latin1', 0, slash))
    if (problem !== undefined) return problem
    try {
      const file = openSync(under(this.#dir, path), 'wx', 0o600)
      try {
        writeFileSync(file, content)
      } catch (error) {
        // An import would take a part of the value for all of it.
        rmSync(under(this.#dir, path))
        throw error
      } finally {
        closeSync(file)
      }
      return undefined
    } catch (error) {
      return `cannot be written: ${(error as Error).message}`
    }
  }

  #folder(folder: string): string | undefined {
    if (folder === '.') return undefined
    if (!this.#tried.has(folder)) this.#tried.set(folder, this.#folder(dirname(folder)) ?? this.#make(folder))
    return this.#tried.get(folder)
  }

  #make(folder: string): string | undefined {
    try {
      mkdirSync(under(this.#dir, Buffer.from(folder, 'latin1')), 0o700)
      return undefined
    } catch (error) {
      return `its directory cannot be created: ${(error as Error).message}`
    }
  }
}
