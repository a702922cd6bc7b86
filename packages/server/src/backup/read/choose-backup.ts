// Chooses what to read from a location of scheduled backups: first one history, then the best that its files hold.
// Every choice is printed.
import { clusterNameOf, type BackupManifest, type GroupName } from '@coppice/protocol'
import { readBackup } from '@coppice/replica/server'
import { ask } from '../../base/confirm.ts'
import { ExitError, EXIT } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { onOneLine } from '../../base/terminal.ts'
import { pathBelow } from '../storage/backup-file.ts'
import { isAbandonedCopy, type History } from '../storage/catalog.ts'
import { IdentityError } from '../storage/encryption.ts'
import { describeHistories, listBackups, type Listing } from './list-backups.ts'
import { isDamage, withBackup, type OpenedBackup, type ReadSettings } from './open-backup.ts'

/** The input of a restore. */
export interface Choice {
  readonly path: string
  /** The groups that the file lacks, each with the file that supplies it. */
  readonly additions: ReadonlyMap<GroupName, string>
  /** The CA from another file, if this file lacks its key. */
  readonly authority?: BackupManifest['authority']
}

export interface RestoreIntent {
  /** The address of the new cluster's first config server, if the restore creates one. It then needs the CA. */
  readonly address?: string
}

/**
 * Chooses the file to inspect, verify or extract. These commands change nothing, so among the histories of one original
 * cluster they take the one that wrote last. A damaged file is not skipped, because `verify` has to report it.
 */
export async function chooseToExamine(settings: ReadSettings, location: string): Promise<string> {
  const history = await chooseHistory(settings, location, async ({ histories }) => {
    const areRelated = new Set(histories.map(({ cluster }) => clusterNameOf(cluster))).size === 1
    return areRelated ? histories[0] : undefined
  })
  const path = pathBelow(location, history.files[0]!.path)
  note(`the newest backup of cluster ${onOneLine(history.cluster)} in ${location} is ${onOneLine(path)}`)
  return path
}

/** Returns the newest intact file of a location that is `wanted`, among those that have the key of a CA. */
export async function chooseWithCaKey(
  settings: ReadSettings,
  location: string,
  isWanted: (file: OpenedBackup) => boolean,
): Promise<OpenedBackup | undefined> {
  const { histories, unreadable } = await listBackups(settings, location)
  const files = histories.flatMap((history) => history.files).filter(({ content }) => content.hasCaKey)
  if (histories.length === 0 && unreadable.length > 0) throw unreadable[0]!.error
  return firstIntact(
    settings,
    files.map(({ path }) => pathBelow(location, path)),
    isWanted,
  )
}

/** Chooses the intact file with the newest data, and completes it from the other files of its history. */
export async function chooseToRestore(
  settings: ReadSettings,
  location: string,
  intent: RestoreIntent,
): Promise<Choice> {
  const history = await chooseHistory(settings, location, (listing) =>
    process.stdin.isTTY === true ? askForHistory(listing) : replacedHistory(settings, listing, intent),
  )
  const pathsOf = (files: History['files']): string[] => files.map(({ path }) => pathBelow(location, path))
  const paths = pathsOf(history.files)
  const best = await firstIntact(settings, paths, () => true)
  if (best === undefined)
    throw new ExitError(EXIT.conditionNotMet, `every backup of cluster ${history.cluster} in ${location} is damaged`)
  const { path, head, manifest } = best
  note(
    `restoring ${onOneLine(path)}: cluster ${onOneLine(head.cluster)}, index ${head.index}, taken at ${head.takenAt}`,
  )

  const additions = new Map<GroupName, string>()
  for (const { group } of manifest?.omitted ?? []) {
    const other = await firstIntact(settings, paths, (file) => file.manifest?.groups.includes(group) === true, true)
    if (other === undefined) continue
    note(`that file lacks group ${group}, which is taken from ${onOneLine(other.path)} of ${other.head.takenAt}`)
    additions.set(group, other.path)
  }

  if (intent.address === undefined || manifest === undefined || manifest.authority !== undefined)
    return { path, additions }
  // A CA that the cluster had dropped by the time of the chosen file must not come back.
  const hasCurrentCa = (file: OpenedBackup): boolean =>
    file.manifest?.authority !== undefined && file.manifest.ca.every((each) => manifest.ca.includes(each))
  const withKey = pathsOf(history.files.filter(({ content }) => content.hasCaKey))
  const donor = await firstIntact(settings, withKey, hasCurrentCa, true)
  if (donor !== undefined) note(`that file lacks the key of the CA, which is taken from ${onOneLine(donor.path)}`)
  return { path, additions, authority: donor?.manifest!.authority }
}

/** `decide` is asked if there are several histories and `--cluster` names none. */
async function chooseHistory(
  settings: ReadSettings,
  location: string,
  decide: (listing: Listing) => Promise<History | undefined>,
): Promise<History> {
  const listing = await listBackups(settings, location)
  const { histories, unreadable } = listing
  const wanted = settings.backupCluster
  const locked = unreadable.find(({ error }) => error instanceof IdentityError)
  if (histories.length === 0)
    throw (
      (locked ?? unreadable[0])?.error ??
      new ExitError(
        EXIT.usage,
        `${location} is a directory that holds no scheduled backups; give the path of a backup file`,
      )
    )
  for (const { error } of unreadable) note(`skipped: ${onOneLine(error.message)}`)
  const ids = histories.map(({ cluster }) => onOneLine(cluster)).join(', ')
  if (wanted !== undefined) {
    const named = histories.find(({ cluster }) => cluster === wanted)
    if (named !== undefined) return named
    throw new ExitError(EXIT.notFound, `${location} holds no backups of cluster ${wanted}, but of ${ids}`)
  }
  if (locked !== undefined)
    throw new ExitError(
      EXIT.usage,
      `${location} holds files that cannot be decrypted, and that may be of another cluster. Give their key with --identity, or choose with --cluster: ${ids}`,
    )
  if (histories.length === 1) return histories[0]!
  note(describeHistories(listing))
  const chosen = await decide(listing)
  if (chosen !== undefined) return chosen
  throw new ExitError(
    EXIT.usage,
    `${location} holds backups of several clusters (${ids}); choose one with --cluster ID, or give the path of one backup file`,
  )
}

async function askForHistory({ histories }: Listing): Promise<History | undefined> {
  const answer = await ask('Which cluster is to be restored? Enter its id:')
  return histories.find(({ cluster }) => cluster === answer)
}

/**
 * Without a terminal, the address of the new host can name the history: that of the only cluster that ran there,
 * provided that all others are abandoned copies of it on other hosts.
 */
async function replacedHistory(
  settings: ReadSettings,
  { location, histories }: Listing,
  { address }: RestoreIntent,
): Promise<History | undefined> {
  const [original, ...copies] = histories as [History, ...History[]]
  if (address === undefined || !copies.every((copy) => isAbandonedCopy(copy, original))) return undefined
  const addressesOf = async ({ files }: History): Promise<readonly string[] | undefined> => {
    const paths = files.map(({ path }) => pathBelow(location, path))
    return (await firstIntact(settings, paths, () => true, true))?.manifest?.addresses.configServers
  }
  const own = await addressesOf(original)
  if (own?.includes(address) !== true) return undefined
  for (const copy of copies)
    if ((await addressesOf(copy))?.every((each) => !own.includes(each)) !== true) return undefined
  note(
    `Taking cluster ${onOneLine(original.cluster)}: it ran at ${address}, and went on after its copies at other addresses had stopped. --cluster ID chooses another.`,
  )
  return original
}

/**
 * Returns the first of `paths` that is wanted and intact, closed again. A file that is encrypted for another key is an
 * error unless `isOptional`, because the right key would bring back newer data.
 */
async function firstIntact(
  settings: ReadSettings,
  paths: readonly string[],
  isWanted: (file: OpenedBackup) => boolean,
  isOptional = false,
): Promise<OpenedBackup | undefined> {
  for (const path of paths) {
    try {
      const found = await withBackup(settings, path, async (file) => {
        if (!isWanted(file)) return undefined
        for await (const { bytes } of file.groups) await readBackup(bytes)
        return file
      })
      if (found !== undefined) return found
    } catch (error) {
      if (!isDamage(error) && !(isOptional && error instanceof IdentityError)) throw error
      note(`skipped: ${onOneLine(error.message)}`)
    }
  }
  return undefined
}
