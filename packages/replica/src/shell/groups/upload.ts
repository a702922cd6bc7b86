// The backup that `group create --restore` uploads. It arrives in pieces, because the HTTP listener aborts any request
// that takes more than a few seconds. The checksums of the backup detect a lost or misplaced piece.
import { createReadStream, createWriteStream, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import type { GroupName } from '@coppice/protocol'
import { makeDirectory } from '@coppice/runtime'

const UPLOADS_DIR = 'uploads'

const fileOf = (dataDir: string, group: GroupName): string => join(dataDir, UPLOADS_DIR, group)

/** Stores one piece. The first piece replaces any earlier upload for the group. */
export async function storePiece(
  dataDir: string,
  group: GroupName,
  isFirst: boolean,
  piece: AsyncIterable<Uint8Array>,
): Promise<void> {
  makeDirectory(join(dataDir, UPLOADS_DIR))
  await pipeline(piece, createWriteStream(fileOf(dataDir, group), { flags: isFirst ? 'w' : 'a', mode: 0o600 }))
}

/** Reads the upload, which is empty if no piece has arrived. */
export async function* readUpload(dataDir: string, group: GroupName): AsyncGenerator<Uint8Array, void, void> {
  const file = fileOf(dataDir, group)
  if (existsSync(file)) yield* createReadStream(file, { highWaterMark: 1024 * 1024 }) as AsyncIterable<Uint8Array>
}

/** Removes the upload for one group, or all uploads. */
export function removeUploads(dataDir: string, group?: GroupName): void {
  rmSync(group === undefined ? join(dataDir, UPLOADS_DIR) : fileOf(dataDir, group), { recursive: true, force: true })
}
