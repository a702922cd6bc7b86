// A server with certificates from an external CA records their paths in its data directory. With that record,
// `coppice --data DIR` authenticates as the server, as it does with the cluster's own certificates.
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { replaceFile } from '@coppice/runtime/internal/files'
import { Credentials, makeDirectory } from '@coppice/runtime'
import * as z from 'zod'
import { ExitError, EXIT } from '../../base/exit.ts'

const pathsSchema = z.object({ ca: z.string(), cert: z.string(), key: z.string() })
const fileIn = (dataDir: string): string => join(dataDir, 'tls', 'external.json')

/**
 * Records the paths of the external certificates in the data directory. If `paths` is undefined, removes any earlier
 * record.
 */
export function recordExternalCertificates(dataDir: string, paths: z.infer<typeof pathsSchema> | undefined): void {
  const file = fileIn(dataDir)
  if (paths === undefined) return rmSync(file, { force: true })
  makeDirectory(join(dataDir, 'tls'))
  const absolute = { ca: resolve(paths.ca), cert: resolve(paths.cert), key: resolve(paths.key) }
  const text = `${JSON.stringify(absolute, undefined, 2)}\n`
  // A restart must work on a full disk.
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return
  replaceFile(file, text)
}

/** The credentials with which the server of this data directory was last started; undefined if it had none. */
export function serverCredentials(dataDir: string): Credentials | undefined {
  const file = fileIn(dataDir)
  return existsSync(file) ? Credentials.ofFiles(pathsIn(file)) : Credentials.open(dataDir)
}

function pathsIn(file: string): z.infer<typeof pathsSchema> {
  try {
    return pathsSchema.parse(JSON.parse(readFileSync(file, 'utf8')))
  } catch (error) {
    throw new ExitError(
      EXIT.error,
      `${file} cannot be read; restart the server to rewrite it: ${(error as Error).message}`,
    )
  }
}
