// All files below a directory, with names as bytes, because a file name need not be text. Links are not followed,
// except those with which Kubernetes lays out a ConfigMap or a Secret.
import { lstatSync, readdirSync, readlinkSync, type Dirent, type Stats } from 'node:fs'

export interface Found {
  /** The path below the root, with / between its parts. */
  readonly path: Buffer
  /** The path in the file system. */
  readonly file: Buffer
  readonly kind: 'file' | 'link' | 'other'
}

/** A directory has a file of this name until an export has filled it. */
export const UNFINISHED_MARK = '.coppice-export-unfinished'

const SLASH = Buffer.from('/')
/** Kubernetes keeps a volume's files in a dated folder, to which this link leads. Each name is a link through it. */
const VOLUME_LINK = Buffer.from('..data')

/** Returns the file system path of a file below `root`. */
export function under(root: string | Buffer, path: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(root), SLASH, path])
}

/** Yields all entries below `dir`, depth first. `below` is the path of `dir` below the root. */
export function* walk(dir: string | Buffer, below?: Buffer): Generator<Found> {
  const entries = readdirSync(dir, { encoding: 'buffer', withFileTypes: true })
  const isVolume = entries.some((entry) => entry.isSymbolicLink() && VOLUME_LINK.equals(entry.name))
  // The link is read once, so that all files are of one update.
  const dated = isVolume ? under(dir, readlinkSync(under(dir, VOLUME_LINK), 'buffer')) : undefined
  for (const entry of entries) {
    const { name } = entry
    if (isVolume && name.toString('latin1').startsWith('..')) continue
    const path = below === undefined ? name : under(below, name)
    const own = under(dir, name)
    const isOfVolume =
      isVolume && entry.isSymbolicLink() && readlinkSync(own, 'buffer').equals(under(VOLUME_LINK, name))
    const file = isOfVolume ? under(dated!, name) : own
    const type: Dirent<Buffer> | Stats = isOfVolume ? lstatSync(file) : entry
    if (type.isDirectory()) yield* walk(file, path)
    else yield { path, file, kind: type.isFile() ? 'file' : type.isSymbolicLink() ? 'link' : 'other' }
  }
}
