// Gives a recovered host a CA: its own, the cluster's from a backup file, or a new one.
import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseHostPort, type BackupManifest } from '@coppice/protocol'
import { certificatesIn } from '@coppice/runtime'
import { ExitError, EXIT } from '../../base/exit.ts'
import type { Machine } from '../../host/machine-file.ts'
import { Authority } from '../../security/authority/ca/authority.ts'
import { readClientTrust, storeClientTrust } from '../../security/authority/settings/client-trust.ts'
import { currentNames, readNames } from '../../security/authority/settings/names.ts'
import { certify } from '../../security/certificates/first-certificates.ts'
import { credentialsIn } from '../../security/own-credentials.ts'
import { chooseWithCaKey } from '../read/choose-backup.ts'
import { withBackup, type OpenedBackup, type ReadSettings } from '../read/open-backup.ts'
import { storeConfigTrust } from '../restore/config-trust.ts'
import { isDirectory } from '../storage/backup-file.ts'
import type { Survivor } from './recovery-plan.ts'

type BackedUpCa = NonNullable<BackupManifest['authority']>

/** Where the recovered cluster gets its CA. */
export interface RecoveryCa {
  readonly source: 'host' | 'backup' | 'new'
  /** Gives the host the CA of the backup. */
  store?(): void
}

/** Changes nothing. `backup` is the value of `--ca-from`. */
export async function chooseCa(
  settings: ReadSettings,
  survivor: Survivor,
  host: Machine,
  backup: string | undefined,
): Promise<RecoveryCa> {
  if (await hasCurrentCa(survivor)) return { source: 'host' }
  if (backup === undefined) return { source: 'new' }
  const ca = await readBackedUpCa(settings, backup, survivor)
  return { source: 'backup', store: () => storeConfigTrust(survivor, host, ca) }
}

/** Reads the CA that this host trusts from a backup file, or from a location of scheduled backups. */
async function readBackedUpCa(settings: ReadSettings, given: string, { replicaDir }: Survivor): Promise<BackedUpCa> {
  const trusted = credentialsIn(replicaDir)?.roots.trim()
  // A CA that the cluster has dropped must not come back.
  const isCurrent = ({ manifest }: OpenedBackup): boolean => {
    const roots = certificatesIn(manifest?.authority?.certificates ?? '').filter(
      ({ issuer, subject }) => issuer === subject,
    )
    return roots.join('').trim() === trusted
  }
  const file = isDirectory(given)
    ? await chooseWithCaKey(settings, given, isCurrent)
    : await withBackup(settings, given, (opened) => opened)
  const refusal = (why: string): ExitError =>
    new ExitError(EXIT.conditionNotMet, `nothing was changed: ${given} ${why}`)
  if (file === undefined) throw refusal("holds no backup with the key of this cluster's current CA")
  if (file.manifest?.authority === undefined)
    throw refusal('does not have the key of a CA. Only a backup that was encrypted on a voting host has it')
  if (!isCurrent(file))
    throw refusal(
      'has another CA than this host: it is a backup of another cluster, or the CA has been rotated in between',
    )
  return file.manifest.authority
}

/**
 * Whether this host's config server has the cluster's current CA. A standby config server has no CA, and a former
 * config server may have an outdated one.
 */
export async function hasCurrentCa({ configDir, replicaDir }: Survivor): Promise<boolean> {
  const authority = await Authority.open(configDir)
  return authority.ready && authority.roots.trim() === credentialsIn(replicaDir)?.roots.trim()
}

/** The old certificates are kept with the old stores. A repetition after an interruption starts afresh. */
export async function createCa(
  { configDir, replicaDir }: Survivor,
  { configServer, replica }: Machine,
  oldDataDir: string,
): Promise<void> {
  for (const dir of [configDir, replicaDir]) {
    const [current, kept] = [join(dir, 'tls'), join(dir, oldDataDir, 'tls')]
    if (existsSync(current) && !existsSync(kept)) renameSync(current, kept)
    rmSync(current, { recursive: true, force: true })
  }
  for (const dir of [configDir, replicaDir]) storeClientTrust(dir, readClientTrust(join(replicaDir, oldDataDir)))
  const hosts = [parseHostPort(configServer.address)!.host]
  await certify(
    [
      { role: 'config', id: configServer.id, hosts, dataDir: configDir },
      { role: 'replica', id: replica.id, hosts, dataDir: replicaDir },
    ],
    'closed',
    currentNames(readNames(join(replicaDir, oldDataDir))),
  )
}
