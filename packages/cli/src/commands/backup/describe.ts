// Describes a backup file as text and as JSON.
import type { BackupHead, BackupManifest } from '@coppice/protocol'
import { lackingGroups } from '@coppice/server/internal/backup'

/** The top-level fields describe the first group. The CA's key is never printed. */
export function factsOf(heads: readonly BackupHead[], manifest: BackupManifest | undefined): object {
  const { cluster, group, index, committed, version, from, epoch, takenAt } = heads[0]!
  return {
    ...{ cluster, group, index, committed, version, from, epoch, takenAt },
    groups: manifest?.groups ?? [group],
    omitted: manifest?.omitted ?? [],
    caKey: manifest?.authority !== undefined,
  }
}

/** Describes a backup file, with one line per group. `heads` may hold only the first group's header. */
export function describe(heads: readonly BackupHead[], manifest: BackupManifest | undefined): string {
  const lines = heads.map(
    ({ group, index, version, from, takenAt }) =>
      `group ${group}, all entries before ${index}, state machine ${version}, taken from ${from} at ${takenAt}`,
  )
  const unread = manifest?.groups.slice(heads.length).map((group) => `group ${group}`) ?? []
  const caKey = manifest?.authority === undefined ? [] : ["the key of the cluster's CA"]
  return `cluster ${heads[0]!.cluster}, ${[...lines, ...unread, ...caKey].join('\n  and ')}`
}

/** A field is null if the file does not tell. */
interface Contents {
  /** Whether the file lacks groups or values. */
  readonly partial: boolean | null
  readonly lostValues: number | null
  readonly history: boolean | null
}

/** `lostValues` is undefined if the file cannot be read to its end. */
export function contentsOf(manifest: BackupManifest | undefined, lostValues: number | undefined): Contents {
  const lacksGroups = lackingGroups(manifest).length > 0
  return {
    partial: lacksGroups || (lostValues === undefined ? null : lostValues > 0),
    lostValues: lostValues ?? null,
    history: manifest?.hasHistory ?? null,
  }
}

export function describeContents({ partial, lostValues, history }: Contents): string {
  const lacks =
    lostValues === null || lostValues === 0
      ? 'groups'
      : `${lostValues} damaged ${lostValues === 1 ? 'value' : 'values'}, whose keys "coppice backup verify" lists`
  const state =
    partial === null ? 'unknown, because the file is damaged or cut off' : partial ? `yes, it lacks ${lacks}` : 'no'
  const kept = history === null ? 'unknown, because the file was written before release 0.9.0' : history ? 'yes' : 'no'
  return `partial: ${state}\nhistory: ${kept}`
}

/**
 * Returns warnings about what the backup file lacks or cannot guarantee, which an operator must know before relying on
 * the file.
 */
export function warningsOf(heads: readonly BackupHead[], manifest: BackupManifest | undefined): string[] {
  const uncommitted = heads
    .filter(({ committed }) => !committed)
    .map(
      ({ group, from }) =>
        `group ${group}: there was no primary, so the file has everything on the disk of ${from}, possibly including writes that were never acknowledged`,
    )
  const old = heads
    .filter(({ hasOldValues }) => hasOldValues)
    .map(
      ({ group, from }) =>
        `group ${group}: ${from} could not take a snapshot, so the file may hold compacted or purged values`,
    )
  const omitted = manifest?.omitted.map(({ group, reason }) => `group ${group} is not in the file: ${reason}`) ?? []
  const lacksKey = manifest !== undefined && manifest.ca.length > 0 && manifest.authority === undefined
  const key =
    "The file does not have the key of the cluster's CA, so a restore creates a new CA and the URL of every application will change. " +
    'To include the key, take the backup on a host that runs a config server, with --encrypt-to (or --plaintext-ca-key).'
  return [...uncommitted, ...old, ...omitted, ...(lacksKey && heads[0]!.group === 'main' ? [key] : [])]
}
