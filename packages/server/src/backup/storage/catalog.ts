// The names of scheduled backup files, and every decision that is made from them: order, retention and histories.
//
//   GROUP-TIME_CLUSTER_nSEQUENCE-eEPOCH-iINDEX[-ca][-partial].backup
//
// A name holds all that these decisions need, because servers cannot read the files that they encrypt. No decision
// depends on TIME. Releases up to 0.3.0 wrote GROUP-TIME.backup; for such a file the other facts are in its header.
import { unescape } from 'node:querystring'
import { clusterNameOf, supersedes, type BackupHead, type BackupManifest, type ClusterId } from '@coppice/protocol'

/** The contents of a backup file. `epoch` and `index` are those of its first group. */
export interface BackupContent {
  readonly cluster: ClusterId
  readonly epoch: number
  readonly index: number
  readonly hasCaKey: boolean
  /** Whether the file lacks a group or a value because no replica could supply it. */
  readonly isPartial: boolean
}

/** A file that a schedule has written. */
export interface ScheduledFile {
  /** The path relative to the backup location, with a slash after the folder. */
  readonly path: string
  /** The start of the backup by the writer's clock, in milliseconds since 1970. */
  readonly atMs: number
  /**
   * A logical clock: one more than the highest sequence number in the whole location when the backup started. It is 0
   * for the files of releases up to 0.3.0.
   */
  readonly sequence: number
  /** Undefined for a file of a release up to 0.3.0 whose header has not been read. */
  readonly content: BackupContent | undefined
}

/** A file whose content is known. */
export interface KnownFile extends ScheduledFile {
  readonly content: BackupContent
}

/** The files of one cluster id. Every restore and every recovery starts a new history. */
export interface History {
  readonly cluster: ClusterId
  /** At least one file; the one with the newest data is first. */
  readonly files: readonly KnownFile[]
}

const NAME =
  /^(?:.*\/)?(.+?)-(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d)Z(?:_(.+)_n(\d{1,15})-e(\d+)-i(\d+)(-ca)?(-partial)?)?\.backup$/

export function contentOf(head: BackupHead, manifest: BackupManifest | undefined, isPartial: boolean): BackupContent {
  const { cluster, epoch, index } = head
  return { cluster, epoch, index, hasCaKey: manifest?.authority !== undefined, isPartial }
}

/** The time in a name has no colons, because some file systems do not allow them. */
export function fileNameOf(group: string, { atMs, sequence, content }: Omit<KnownFile, 'path'>): string {
  const { cluster, epoch, index, hasCaKey, isPartial } = content
  const time = new Date(atMs).toISOString().slice(0, 19).replaceAll(':', '-')
  const tags = `${hasCaKey ? '-ca' : ''}${isPartial ? '-partial' : ''}`
  return `${group}-${time}Z_${encodeURIComponent(cluster)}_n${sequence}-e${epoch}-i${index}${tags}.backup`
}

/** Returns undefined if `path` is not the name of a scheduled backup that starts with `group`. */
export function parseFileName(path: string, group: string): ScheduledFile | undefined {
  const [, prefix, day, time, encoded, sequence = 0, epoch, index, ca, partial] = NAME.exec(path) ?? []
  const atMs = prefix === group ? Date.parse(`${day}T${time!.replaceAll('-', ':')}Z`) : NaN
  if (Number.isNaN(atMs)) return undefined
  if (encoded === undefined) return { path, atMs, sequence: 0, content: undefined }
  const tags = { hasCaKey: ca !== undefined, isPartial: partial !== undefined }
  const content = { cluster: unescape(encoded), epoch: Number(epoch), index: Number(index), ...tags }
  return { path, atMs, sequence: Number(sequence), content }
}

export const isKnown = (file: ScheduledFile): file is KnownFile => file.content !== undefined

/** The folder of a file in its location; '' for the location itself. */
export const folderOf = ({ path }: ScheduledFile): string => path.slice(0, Math.max(0, path.lastIndexOf('/')))

export const highestSequence = (files: readonly ScheduledFile[]): number =>
  files.reduce((highest, { sequence }) => Math.max(highest, sequence), 0)

/**
 * Sorts the files of one history, newest data first. The epoch counts before the index, because a deposed primary can
 * have a long log that was never committed. The time decides only between old files with the same epoch and index.
 */
function newestDataFirst(a: KnownFile, b: KnownFile): number {
  const [x, y] = [a.content, b.content]
  return y.epoch - x.epoch || y.index - x.index || b.sequence - a.sequence || b.atMs - a.atMs
}

/** Groups files by their cluster. The history that was written to last is first. */
export function historiesOf(files: readonly ScheduledFile[]): History[] {
  const known = files.filter(isKnown).sort(newestDataFirst)
  return [...new Set(known.map(({ content }) => content.cluster))]
    .map((cluster) => ({ cluster, files: known.filter(({ content }) => content.cluster === cluster) }))
    .sort((a, b) => highestSequence(b.files) - highestSequence(a.files) || newestDataFirst(a.files[0]!, b.files[0]!))
}

/** The files that `cluster` wrote into `folder`, newest data first. */
function ownFiles(files: readonly ScheduledFile[], folder: string, cluster: ClusterId): KnownFile[] {
  const own = files.filter(isKnown).filter((file) => file.content.cluster === cluster && folderOf(file) === folder)
  return own.sort(newestDataFirst)
}

/** The file that `cluster` wrote last into `folder`. */
export function lastWritten(
  files: readonly ScheduledFile[],
  folder: string,
  cluster: ClusterId,
): KnownFile | undefined {
  return ownFiles(files, folder, cluster).sort((a, b) => b.sequence - a.sequence)[0]
}

/**
 * Returns the files that the schedule of `cluster` removes from its folder. Beside the last `keep` files, the best file
 * stays, and so do the best complete one and the best one with the key of the CA: a host that is cut off, or has lost
 * its config server, writes worse files than it did before.
 */
export function expiredFiles(
  files: readonly ScheduledFile[],
  folder: string,
  cluster: ClusterId,
  keep: number,
): KnownFile[] {
  const own = ownFiles(files, folder, cluster)
  const best = [own[0], own.find(({ content }) => !content.isPartial), own.find(({ content }) => content.hasCaKey)]
  const beyondKeep = own.toSorted((a, b) => b.sequence - a.sequence).slice(keep)
  return beyondKeep.filter((file) => !best.includes(file)).reverse()
}

/** The clusters with files here that `own` neither was rebuilt from nor shares an ancestor with. */
export function unrelatedClusters(files: readonly ScheduledFile[], own: ClusterId): ClusterId[] {
  return historiesOf(files)
    .map(({ cluster }) => cluster)
    .filter((cluster) => clusterNameOf(cluster) !== clusterNameOf(own))
}

/**
 * Whether `copy` is a rehearsal that has ended: it was rebuilt later than `original`, and yet `original` went on
 * accepting writes until after the copy's last backup, as far as the files can show.
 */
export function isAbandonedCopy(copy: History, original: History): boolean {
  const end = highestSequence(copy.files)
  const newest = original.files[0]!
  const earlier = original.files.filter(({ sequence }) => sequence <= end)
  // A backup takes its number first and its data later. The last one that a schedule began beside the copy may therefore
  // hold writes from after the copy's end.
  const mayHaveOutlasted = (file: KnownFile): boolean =>
    copy.files.some(({ sequence }) => sequence <= file.sequence) &&
    lastWritten(earlier, folderOf(file), original.cluster) === file
  const before = earlier.find((file) => !mayHaveOutlasted(file)) ?? original.files.at(-1)!
  // The files of releases up to 0.3.0 have no sequence numbers, so nothing shows when such a copy ended.
  const wentOn = end > 0 && newest.sequence > end && newest.content.index > before.content.index
  return wentOn && supersedes(copy.cluster, original.cluster)
}
